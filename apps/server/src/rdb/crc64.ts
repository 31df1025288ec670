/* CRC-64/Jones, which Redis uses in RDB files and DUMP payloads. Each 64-bit value is held as two 32-bit halves. */

const [lows, highs] = [new Int32Array(256), new Int32Array(256)]
for (let byte = 0; byte < 256; byte++) {
  let value = BigInt(byte)
  for (let bit = 0; bit < 8; bit++) value = (value >> 1n) ^ ((value & 1n) * 0x95ac9329ac4bc9b5n)
  lows[byte] = Number(BigInt.asIntN(32, value))
  highs[byte] = Number(BigInt.asIntN(32, value >> 32n))
}

export class Crc64 {
  #low = 0
  #high = 0

  update(bytes: Uint8Array): this {
    let [low, high] = [this.#low, this.#high]
    for (let i = 0; i < bytes.length; i++) {
      const index = (low ^ bytes[i]!) & 255
      low = ((low >>> 8) | (high << 24)) ^ lows[index]!
      high = (high >>> 8) ^ highs[index]!
    }
    this.#low = low
    this.#high = high
    return this
  }

  /** The checksum as it is stored: 8 bytes, little-endian. */
  get bytes(): Buffer {
    const bytes = Buffer.allocUnsafe(8)
    bytes.writeInt32LE(this.#high, bytes.writeInt32LE(this.#low))
    return bytes
  }
}
