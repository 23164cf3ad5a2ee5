/**
 * A value's encoded bytes where they lie, for loads and index builds that only pass them on. It stands for a value only in
 * `encode`, `store` and `encodeKey`, of text and uuid.
 */
export class ValueSlice {
  bytes: Uint8Array = Buffer.alloc(0)
  start = 0
  end = 0
}
