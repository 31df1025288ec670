/* The subset of Protocol Buffers that etcd's messages need: varints and bytes. Nested messages are encoded as bytes. */

/** The fields of a message to encode, keyed by field number. */
export type Fields = { readonly [field: number]: bigint | string | Uint8Array | Fields }

const [numberType, bytesType] = [0n, 2n]

function varint(value: bigint): number[] {
  return value < 128n ? [Number(value)] : [Number(value & 127n) | 128, ...varint(value >> 7n)]
}

export function encodeMessage(fields: Fields): Buffer {
  const chunks = Object.entries(fields).flatMap(([field, value]) => {
    const head = (type: bigint, number: bigint) => Buffer.of(...varint((BigInt(field) << 3n) | type), ...varint(number))
    if (typeof value === 'bigint') return [head(numberType, value)]
    const bytes = typeof value === 'string' || value instanceof Uint8Array ? Buffer.from(value) : encodeMessage(value)
    return [head(bytesType, BigInt(bytes.length)), bytes]
  })
  return Buffer.concat(chunks)
}

/** A decoded message. Absent fields read as 0 or empty, and a repeated field reads as its last value. */
export class Message {
  readonly #numbers = new Map<number, bigint>()
  readonly #bytes = new Map<number, Buffer>()

  constructor(bytes: Buffer) {
    const cursor = { at: 0 }
    const next = (): bigint => {
      let value = 0n
      for (let shift = 0n; shift < 70n && cursor.at < bytes.length; shift += 7n) {
        const byte = bytes[cursor.at++]!
        value |= BigInt(byte & 127) << shift
        if (byte < 128) return value
      }
      throw malformed()
    }
    while (cursor.at < bytes.length) {
      const [tag, number] = [next(), next()]
      const [field, type] = [Number(tag >> 3n), tag & 7n]
      if (type === numberType) this.#numbers.set(field, number)
      else if (type === bytesType && number <= bytes.length - cursor.at) {
        this.#bytes.set(field, bytes.subarray(cursor.at, cursor.at + Number(number)))
        cursor.at += Number(number)
      } else throw malformed()
    }
  }

  number(field: number): bigint {
    return this.#numbers.get(field) ?? 0n
  }

  bytes(field: number): Buffer {
    return this.#bytes.get(field) ?? Buffer.alloc(0)
  }

  message(field: number): Message {
    return new Message(this.bytes(field))
  }
}

const malformed = () => new Error('the response is not a valid etcd message')
