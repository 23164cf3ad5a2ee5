/** Padding by terminal columns: East Asian characters and emoji take two, combining marks none. */
import stringWidth from 'string-width'

export function textWidth(text: string): number {
  return stringWidth(text)
}

export function padStart(text: string, width: number): string {
  return ' '.repeat(Math.max(0, width - textWidth(text))) + text
}

export function padEnd(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - textWidth(text)))
}
