/**
 * How every test network delivers a message: its bytes are overwritten as soon as the receiver returns, as the next read of a
 * socket would do. So a receiver that keeps a view of them, and not a copy, fails its tests.
 */
export function deliver(message: Uint8Array, receive: (bytes: Uint8Array) => void): void {
  const borrowed = Buffer.from(message)
  receive(borrowed)
  borrowed.fill(0xdb)
}
