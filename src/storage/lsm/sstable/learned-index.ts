/**
 * A piecewise-linear model from a key word to its position among the sorted words of an SSTable's blocks. Its error is
 * bounded, so a search needs only the few blocks around the prediction. It is fitted when the file is opened, and not stored.
 */
import { knobs, probe } from '../../../base/index.ts'

/** The position of every word differs from its prediction by at most this. */
const maxError = 2
/** A search for a word between two others, or before its duplicates, may end one position further down. */
export const searchBelow = maxError + 1
/** The prediction is rounded down, and so is the bound that it implies. One more covers floating-point error. */
export const searchAbove = maxError + 1
/** The cost of a prediction and of the search around it, in steps of a binary search. */
const predictionSteps = 4
/** The fields of a segment: its first word, that word's position, and its slope. */
const stride = 3

export class LearnedIndex {
  /** A last, partial segment holds the position that ends the others. */
  readonly #segments: Float64Array
  readonly segmentCount: number

  private constructor(segments: readonly number[]) {
    this.#segments = Float64Array.from(segments)
    this.segmentCount = Math.floor(segments.length / stride)
  }

  /** Returns undefined if a binary search takes no more steps, or if too many words are equal to bound the error. */
  static fit(words: Uint32Array): LearnedIndex | undefined {
    if (!knobs.learnedIndex) return undefined
    const maxSegments = words.length / 2 ** (predictionSteps + 1)
    const segments: number[] = []
    for (let first = 0; first < words.length;) {
      let [least, most] = [0, Number.POSITIVE_INFINITY]
      let start = first
      while (start < words.length) {
        let last = start
        while (words[last + 1] === words[start]) last++
        if (last - start > maxError) return undefined
        if (start > first) {
          const distance = words[start] - words[first]
          const low = Math.max(least, (last - first - maxError) / distance)
          const high = Math.min(most, (start - first + maxError) / distance)
          if (low > high) break
          ;[least, most] = [low, high]
        }
        start = last + 1
      }
      segments.push(words[first], first, Number.isFinite(most) ? (least + most) / 2 : 0)
      if (segments.length > stride * maxSegments) return undefined
      first = start
    }
    probe('learnedIndex')
    return new LearnedIndex([...segments, 0, words.length - 1])
  }

  get bytes(): number {
    return this.#segments.byteLength
  }

  /** Returns a position among the words. */
  predict(word: number): number {
    const segments = this.#segments
    let low = 0
    let high = this.segmentCount - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (segments[stride * middle] <= word) low = middle
      else high = middle - 1
    }
    const at = stride * low
    const position = segments[at + 1] + segments[at + 2] * (word - segments[at])
    return Math.max(0, Math.min(position, segments[at + stride + 1])) | 0
  }
}
