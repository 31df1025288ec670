import type { Members, TreeEntry } from '@caskade/engine'
import { LimitError } from '@caskade/engine'
import { Glob } from '../../glob.js'
import type { ReplyWriter } from '../../reply-writer.js'
import { integerAt, signedCountAt, syntaxError } from './arguments.js'
import type { CollectionCall } from './collection-call.js'

/* Full reads, scans and random sampling, shared by hashes, sets and sorted sets. */

/** Writes the value of a member. */
export type WriteValue = (out: ReplyWriter, value: Buffer) => void

export function writeAllMembers(
  out: ReplyWriter,
  { tree, nameAt }: Members,
  hasNames: boolean,
  hasValues: boolean,
): void {
  const { cursor, count } = tree
  cursor.seekRank(0)
  for (let i = 0; i < count; i++) {
    cursor.advance(false)
    if (hasNames) out.bulkIn(cursor, cursor.keyStart + nameAt, cursor.keyEnd)
    if (hasValues) out.bulkIn(cursor, cursor.keyEnd, cursor.end)
  }
}

/** Picks `count` distinct random members, or all members if there are fewer. */
function distinctMembers(members: Members, count: number, random: () => number): TreeEntry[] {
  if (3 * count > members.size) {
    const all = [...members.entries()]
    for (let left = all.length; left > count; left--) {
      const at = Math.floor(random() * left)
      all[at] = all[left - 1]!
      all.pop()
    }
    return all
  }
  const found = new Map<string, TreeEntry>()
  while (found.size < count) {
    const entry = members.random(random)
    found.set(entry.key.toString('latin1'), entry)
  }
  return [...found.values()]
}

/** Runs HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. `values` describes the command's WITHVALUES or WITHSCORES option. */
export function randomMembers(
  call: CollectionCall,
  open: () => Members,
  values?: { word: string; write: WriteValue },
): void {
  const { args, out } = call
  const { random } = call
  if (args.count === 2) {
    const members = open()
    if (members.size === 0) out.null()
    else out.bulkBytes(members.random(random).key)
    return
  }
  if (values === undefined && args.count > 3) throw syntaxError()
  const count = signedCountAt(args, 2)
  if (args.count > 4 || (args.count === 4 && !args.is(3, values!.word))) throw syntaxError()
  const writeValue = args.count === 4 ? values!.write : undefined
  if (writeValue !== undefined && Math.abs(count) >= 2 ** 62) throw new RangeError('value is out of range')
  const members = open()
  call.expectMembers(Math.min(count, members.size))
  const distinct = count >= 0 || members.size === 0 ? distinctMembers(members, Math.max(0, count), random) : undefined
  const length = distinct?.length ?? -count
  out.checkFits(length * '$0\r\n\r\n'.length)
  out.array(writeValue !== undefined && out.protocol === 2 ? 2 * length : length)
  for (let i = 0; i < length; i++) {
    const { key, value } = distinct?.[i] ?? members.random(random)
    if (writeValue !== undefined && out.protocol === 3) out.array(2)
    out.bulkBytes(key)
    writeValue?.(out, value)
    if (i % 16 === 0) call.onPage()
  }
}

/** Runs HSCAN, SSCAN or ZSCAN. */
export function scanMembers(call: CollectionCall, open: () => Members, writeValue?: WriteValue): void {
  const { args, out } = call
  const cursor = args.text(2) || '0'
  if (!/^[+-]?\d{1,20}$/.test(cursor) || BigInt(cursor) >= 2n ** 64n) throw new RangeError('invalid cursor')
  const members = open()
  let count = 10
  let glob: Glob | undefined
  for (let i = 3; i < args.count && members.size > 0; i += 2) {
    if (i + 1 < args.count && args.is(i, 'match')) {
      const compiled = Glob.compile(args.view(i + 1))
      if (!(compiled instanceof Glob)) throw new LimitError(compiled.reason)
      glob = compiled
    } else count = i + 1 < args.count && args.is(i, 'count') ? integerAt(args, i + 1) : 0
    if (count < 1) throw syntaxError()
  }
  call.expectMembers(Math.min(count, members.size))
  const scanned = members.scan(Number(BigInt.asUintN(32, BigInt(cursor))), count)
  const found = scanned.entries.filter(({ key }) => glob?.matches(key) !== false)
  out.array(2)
  out.bulkText(`${scanned.cursor}`)
  out.array(writeValue === undefined ? found.length : 2 * found.length)
  for (const { key, value } of found) {
    out.bulkBytes(key)
    writeValue?.(out, value)
  }
}
