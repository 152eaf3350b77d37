/**
 * Returns a copy that shares its memory with nothing. Use it for bytes that outlive the request or
 * read from which they came.
 *
 * A buffer keeps its whole allocation alive. `Buffer.from` does not help: like `Buffer.concat`,
 * `Buffer.allocUnsafe` and `ByteWriter`, it returns small results as slices of Node's 64 KiB pool.
 * A thousand values of 100 bytes, each created at a different time, then retain 64 MB.
 */
export function copyBytes(bytes: Uint8Array): Buffer<ArrayBuffer> {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}
