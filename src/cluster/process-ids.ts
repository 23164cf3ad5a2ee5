/** A backend's process id, a positive 32-bit integer, names its node by one of 2,047 slots. No two members share a slot. */
import type { NodeId } from './transport.ts'

export const processSlots = 2_047
export const processesPerSlot = 0x10_0000

/** 0 for a standalone node. */
export function slotOfNode(node: NodeId): number {
  return node === 0 ? 0 : ((node - 1) % processSlots) + 1
}

export function slotOfProcess(pid: number): number {
  return Math.floor(pid / processesPerSlot)
}
