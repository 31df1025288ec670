/**
 * Delivers a message in a test network. The bytes are overwritten as soon as the receiver returns, as the next socket
 * read would do, so a receiver that keeps a view instead of a copy fails its tests.
 */
export function deliver(message: Uint8Array, receive: (bytes: Uint8Array) => void): void {
  const borrowed = Buffer.from(message)
  receive(borrowed)
  borrowed.fill(0xdb)
}
