import type { KeyMove, MoveWindow, PastKeyMove } from '../port/key-move.js'
import type { Topology } from '../port/topology.js'
import type { ByteReader } from '../wire/byte-reader.js'
import type { ByteWriter } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'

// The part of an encoded topology that describes key moves: docs/internals/cluster/peer-formats.md#key-move-format.

type KeyMoves = Pick<Topology, 'keyMove' | 'pastKeyMoves'>

/** By the byte that follows the past moves. The first two values stand for no move, and for one without a window. */
const phases: readonly (MoveWindow['phase'] | undefined)[] = [undefined, undefined, 'held', 'closed', 'switched']

export function writeKeyMoves(writer: ByteWriter, { keyMove: move, pastKeyMoves = [] }: KeyMoves): void {
  const writeText = (text: string, encoding: BufferEncoding): void => writer.longBytes(Buffer.from(text, encoding))
  writer.u8(pastKeyMoves.length)
  for (const { prefix, number, endTime } of pastKeyMoves) {
    writeText(prefix, 'utf8')
    writer.u53(number)
    writer.u53(endTime)
  }
  writer.u8(move === undefined ? 0 : phases.lastIndexOf(move.window?.phase))
  if (move === undefined) return
  for (const text of [move.prefix, move.runner, move.problem]) writeText(text, 'utf8')
  for (const number of [move.step, move.keysMoved, move.keysTotal]) writer.u53(number)
  writer.u8(Number(move.hasLateCopies))
  writer.u8(move.left.length)
  for (const bound of move.left) writeText(bound, 'latin1')
  if (move.window !== undefined) for (const bound of [move.window.gte, move.window.lt ?? '']) writeText(bound, 'latin1')
}

export function readKeyMoves(reader: ByteReader): KeyMoves {
  const readText = (encoding: BufferEncoding): string => Buffer.from(reader.longBytes()).toString(encoding)
  const readPast = (): PastKeyMove => ({ prefix: readText('utf8'), number: reader.u53(), endTime: reader.u53() })
  const pastKeyMoves = Array.from({ length: reader.u8() }, readPast)
  const past = pastKeyMoves.length > 0 ? { pastKeyMoves } : {}
  const state = reader.u8()
  if (state >= phases.length)
    throw new MalformedFrameError(reader.position, `a key move has the unknown state ${state}`)
  if (state === 0) return past
  const phase = phases[state]
  const keyMove: KeyMove = {
    prefix: readText('utf8'),
    runner: readText('utf8'),
    problem: readText('utf8'),
    step: reader.u53(),
    keysMoved: reader.u53(),
    keysTotal: reader.u53(),
    hasLateCopies: reader.u8() === 1,
    left: Array.from({ length: reader.u8() }, () => readText('latin1')),
    ...(phase && { window: { gte: readText('latin1'), lt: readText('latin1') || undefined, phase } }),
  }
  return { ...past, keyMove }
}
