/** A word that a suffix-stripping stemmer shortens. A region is given by the offset at which it begins. */
export class StemWord {
  text: string
  /** R1 follows the first non-vowel after a vowel, and R2 is the same within R1. */
  readonly r1: number
  readonly r2: number

  /** @param syllable matches a vowel and a non-vowel, and has the flag g */
  constructor(text: string, syllable: RegExp) {
    this.text = text
    const [first, second] = text.matchAll(syllable)
    this.r1 = first === undefined ? text.length : first.index + first[0].length
    this.r2 = second === undefined ? text.length : second.index + second[0].length
  }

  /** Returns the longest match within a region of a pattern that ends in `$`, or ''. */
  suffix(pattern: RegExp, region = 0): string {
    return pattern.exec(this.text.slice(region))?.[0] ?? ''
  }

  /** Whether the text before a suffix matches. */
  follows(suffix: string, pattern: RegExp, region = 0): boolean {
    return pattern.test(this.text.slice(region, this.text.length - suffix.length))
  }

  /** Replaces a suffix if the word has it within the region. */
  strip(suffix: string, region = 0, replacement = ''): boolean {
    const start = this.text.length - suffix.length
    if (suffix === '' || start < region || !this.text.endsWith(suffix)) return false
    this.text = this.text.slice(0, start) + replacement
    return true
  }
}
