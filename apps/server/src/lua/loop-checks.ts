import { ByteReader, ByteWriter } from '@caskade/cluster/internal'

/*
 * Makes the Lua interpreter interruptible, by adding a counter to each loop in its WebAssembly binary. WebAssembly
 * cannot be interrupted from outside, and Lua's own hooks are not called inside `string.find`, `table.sort` or the
 * compiler. The binary format: https://webassembly.github.io/spec/core/binary/
 */

const section = { imports: 2, globals: 6, code: 10 }
const op = { loop: 0x03, if: 0x04, end: 0x0b, branchTable: 0x0e, call: 0x10, globalGet: 0x23, globalSet: 0x24 }
const i32 = { type: 0x7f, const: 0x41, isZero: 0x45, subtract: 0x6b }
const noResult = 0x40
const mutable = 1
const headerBytes = 8

/**
 * Returns a copy of the module whose loops periodically call the imported function `name`. That function takes no
 * arguments, returns the number of loop iterations until its next call, and may throw.
 */
export function withLoopChecks(module: Uint8Array, name: string): Uint8Array {
  const out = new ByteWriter(2 * module.length)
  const reader = readerOf(module)
  out.bytes(reader.bytes(headerBytes))
  let check = 0
  let counter = 0
  while (reader.remaining > 0) {
    const id = reader.u8()
    let body = readSized(reader)
    if (id === section.imports) check = importIndex(body, name)
    else if (id === section.globals) {
      counter = body[0]!
      body = Uint8Array.of(counter + 1, ...body.subarray(1), i32.type, mutable, i32.const, 1, op.end)
    } else if (id === section.code) body = instrumentFunctions(body, countDown(counter, check))
    out.u8(id)
    out.varint(body.length)
    out.bytes(body)
  }
  return out.copy()
}

/**
 * Returns the bytecode for `if (--counter === 0) counter = check()`. The global and function indexes must be below 128.
 */
const countDown = (counter: number, check: number) =>
  Uint8Array.of(
    ...[op.globalGet, counter, i32.const, 1, i32.subtract, op.globalSet, counter],
    ...[op.globalGet, counter, i32.isZero, op.if, noResult, op.call, check, op.globalSet, counter, op.end],
  )

function readerOf(bytes: Uint8Array): ByteReader {
  const reader = new ByteReader()
  reader.reset(bytes)
  return reader
}

const readSized = (reader: ByteReader) => reader.bytes(reader.varint())

function skipNumbers(reader: ByteReader, count: number): void {
  for (let left = count; left > 0;) if (reader.u8() < 0x80) left--
}

/** Returns the index of the imported function `name`. Assumes that the module imports only functions. */
function importIndex(imports: Uint8Array, name: string): number {
  const reader = readerOf(imports)
  for (let index = 0, count = reader.varint(); index < count; index++) {
    readSized(reader)
    if (Buffer.from(readSized(reader)).toString() === name) return index
    skipNumbers(reader, 2)
  }
  throw new Error(`the Lua interpreter does not import ${name}`)
}

function instrumentFunctions(functions: Uint8Array, added: Uint8Array): Uint8Array {
  const reader = readerOf(functions)
  const out = new ByteWriter(2 * functions.length)
  out.varint(reader.varint())
  while (reader.remaining > 0) {
    const code = readSized(reader)
    const starts = loopStarts(code)
    out.varint(code.length + starts.length * added.length)
    let copied = 0
    for (const start of starts) {
      out.slice(code, copied, start)
      out.bytes(added)
      copied = start
    }
    out.slice(code, copied, code.length)
  }
  return out.copy()
}

/** Returns the offset of the first instruction of each loop in a function body. */
function loopStarts(code: Uint8Array): number[] {
  const reader = readerOf(code)
  const starts: number[] = []
  // Skip the declarations of local variables.
  skipNumbers(reader, 2 * reader.varint())
  while (reader.remaining > 0) {
    const opcode = reader.u8()
    skipOperands(reader, opcode)
    if (opcode === op.loop) starts.push(reader.position)
  }
  return starts
}

function skipOperands(reader: ByteReader, opcode: number): void {
  if (opcode > 0xc4) throw new Error(`the Lua interpreter has an unknown instruction: ${opcode}`)
  // Arithmetic instructions have no operands.
  if (opcode > 0x44) return
  // Floating-point constants have a 4-byte or 8-byte operand.
  if (opcode >= 0x43) reader.bytes(opcode === 0x43 ? 4 : 8)
  // Loads, stores and indirect calls have two operands.
  else if ((opcode >= 0x28 && opcode <= 0x3e) || opcode === 0x11) skipNumbers(reader, 2)
  else if (opcode === op.branchTable) skipNumbers(reader, reader.varint() + 1)
  // Variable and memory size instructions, integer constants, blocks, branches and calls have one operand.
  else if (opcode >= 0x20 || [0x02, op.loop, op.if, 0x0c, 0x0d, op.call].includes(opcode)) skipNumbers(reader, 1)
}
