/**
 * Synchronous zstd with one native context per thread. `zstdDecompressSync` makes a context for each call, which takes
 * ten times as long as decoding a block, and V8 answers the contexts' memory with full collections.
 *
 * Node has no public way to reuse one, so this drives a stream's handle as those functions do. If the handle is missing
 * or a call does not end as expected, the public function takes over, and raises the error if there is one.
 */
// A named import of zstd would fail on an old Node before the version check can run.
import zlib from 'node:zlib'

interface Handle {
  writeSync(flush: number, ...buffers: [Uint8Array, number, number, Uint8Array, number, number]): void
}

type Stream = zlib.Zlib &
  NodeJS.EventEmitter & { _handle?: Handle | null; _writeState?: Uint32Array; destroyed: boolean }

class Context {
  readonly #create: () => Stream
  #stream: Stream | undefined

  constructor(create: () => Stream) {
    this.#create = create
  }

  /** Converts one whole frame. Returns the bytes written, or undefined. The output must have a byte to spare. */
  run(input: Uint8Array, output: Uint8Array): number | undefined {
    const stream = (this.#stream ??= this.#create().on('error', () => {}))
    const state = stream._writeState
    if (typeof stream._handle?.writeSync !== 'function' || state === undefined) return undefined
    stream._handle.writeSync(zlib.constants.ZSTD_e_end, input, 0, input.length, output, 0, output.length)
    const [freeOutput, unreadInput] = state
    if (!stream.destroyed && freeOutput > 0 && unreadInput === 0) return output.length - freeOutput
    this.discard()
    return undefined
  }

  discard(): void {
    this.#stream?.close()
    this.#stream = undefined
  }
}

const level = (): zlib.ZstdOptions => ({ params: { [zlib.constants.ZSTD_c_compressionLevel]: 1 } })
const compressor = new Context(() => zlib.createZstdCompress(level()))
const decompressor = new Context(() => zlib.createZstdDecompress())

export function zstdCompress(raw: Uint8Array): Uint8Array {
  // After a finished frame, Node writes nothing for an empty input.
  if (raw.length === 0) compressor.discard()
  // More than zstd's bound for data that does not compress.
  const out = Buffer.allocUnsafe(raw.length + (raw.length >> 7) + 128)
  const length = compressor.run(raw, out)
  return length === undefined ? zlib.zstdCompressSync(raw, level()) : out.subarray(0, length)
}

export function zstdDecompress(stored: Uint8Array, rawBytes: number): Uint8Array {
  const out = Buffer.allocUnsafeSlow(rawBytes + 1)
  if (decompressor.run(stored, out) === rawBytes) return out.subarray(0, rawBytes)
  decompressor.discard()
  return zlib.zstdDecompressSync(stored)
}
