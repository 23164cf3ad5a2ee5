/**
 * Versions the session state that stable functions read: settings, the current role and the transaction's own DDL. A
 * function, a trigger or a command between two FETCHes can change it while a plan runs, which outdates cached results.
 */
export class SessionEpoch {
  /** Equal values mean equal state. Code that restores the state may restore the value. */
  value = 0
  #highest = 0

  advance(): number {
    return (this.value = ++this.#highest)
  }
}
