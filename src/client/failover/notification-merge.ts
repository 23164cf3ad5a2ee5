/** Merges the notifications of two sessions that listen on the same channels, so that those seen by both arrive once. */
export class NotificationMerge {
  /** By message: how many more copies the old session has had than the new one. */
  readonly #lead = new Map<string, number>()

  /** Returns false if the other session has delivered this copy. */
  admits(message: string, isFromOld: boolean): boolean {
    const lead = this.#lead.get(message) ?? 0
    this.#lead.set(message, lead + (isFromOld ? 1 : -1))
    return isFromOld ? lead >= 0 : lead <= 0
  }

  /** Call once the new session listens. It will not get the earlier messages, and equal later ones must not match them. */
  forgetOld(): void {
    for (const [message, lead] of this.#lead) if (lead > 0) this.#lead.delete(message)
  }
}
