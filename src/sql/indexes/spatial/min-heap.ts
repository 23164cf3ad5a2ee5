/** A binary heap whose top is the item of least rank. */
export class MinHeap<Item extends { readonly rank: number }> {
  /** In heap order: the first is the top. */
  readonly items: Item[] = []

  push(item: Item): void {
    const { items } = this
    let at = items.length
    for (let parent = (at - 1) >> 1; at > 0 && items[parent].rank > item.rank; parent = (at - 1) >> 1) {
      items[at] = items[parent]
      at = parent
    }
    items[at] = item
  }

  pop(): Item | undefined {
    const { items } = this
    const last = items.pop()
    if (items.length === 0) return last
    const top = items[0]
    let at = 0
    for (let child = 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && items[child + 1].rank < items[child].rank) child++
      if (items[child].rank >= last!.rank) break
      items[at] = items[child]
      at = child
    }
    items[at] = last!
    return top
  }
}
