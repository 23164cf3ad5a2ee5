/** The part that the commit log and the engine play in a key rotation. */

export interface ResealProgress {
  /** Adds to the number of files to examine. */
  expect(files: number): void
  /** Counts one file. Throws when the rotation is being stopped. */
  advance(): void
}

export interface Resealable {
  /** Re-encrypts every file that is not under the active data key. */
  reseal?(progress: ResealProgress): Promise<void>
}
