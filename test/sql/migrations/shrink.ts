/** Delta debugging: reduces a failing script to one that needs each of its steps. */

/** @param fails runs a candidate from a clean state, and returns whether it shows the same failure */
export async function shrink<Step>(
  steps: readonly Step[],
  fails: (candidate: readonly Step[]) => Promise<boolean>,
): Promise<readonly Step[]> {
  let kept = steps
  for (let size = Math.ceil(kept.length / 4); size > 0;) {
    const before = kept.length
    // Later steps depend on earlier ones, so they are removed first.
    for (let end = kept.length; end > 0; end -= size) {
      const candidate = [...kept.slice(0, Math.max(0, end - size)), ...kept.slice(end)]
      if (await fails(candidate)) kept = candidate
    }
    if (size > 1 || kept.length === before) size >>= 1
  }
  return kept
}
