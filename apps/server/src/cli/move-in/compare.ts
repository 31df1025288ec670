import { isUtf8 } from 'node:buffer'
import { countOf, countText } from '../../number-text.js'
import { checkHeader, mergeValue, registerCount } from '../../redis/commands/hyperloglog/hyperloglog-format.js'
import { ReplyError } from '../../redis/record-type.js'
import { NodeClient } from '../client/node-client.js'
import type { Command } from '../command-context.js'
import { exitCode } from '../exit-code.js'
import { type RedisConnection, RedisError, type RedisReply } from '../files/redis-connection.js'
import { RedisLink } from '../files/redis-link.js'
import { createProgress } from '../output/progress.js'
import { realExpiry } from './held-expiry.js'
import { canSelect, expiryTimes, keyLabel, scanKeys } from './key-scan.js'
import { RedisSource } from './redis-source.js'
import { isFollowing, isPositionKey } from './replication-position.js'
import {
  entryPages,
  listPages,
  memberPages,
  parseInfoMap,
  parseScore,
  pendingPages,
  sizeCommands,
} from './value-pages.js'

/**
 * A key's expiry times on the source Redis and on the node may differ by this much, because the two are queried at
 * different times, and their clocks may differ.
 */
const expiryToleranceMs = 2000
/** Keys compared per batch, which limits the number of values in memory. */
const keysPerBatch = 50

type ConnectionPair = readonly [source: RedisConnection, node: RedisConnection]

const isSame = (a: unknown, b: unknown): boolean =>
  Array.isArray(a) && Array.isArray(b)
    ? a.length === b.length && a.every((item, i) => isSame(item, b[i]))
    : Buffer.isBuffer(a) && Buffer.isBuffer(b)
      ? a.equals(b)
      : a === b

function registersIn(value: Buffer): Buffer {
  checkHeader(value)
  const registers = Buffer.alloc(registerCount)
  mergeValue(registers, value)
  return registers
}

/**
 * Compares two string values. HyperLogLogs are compared by register, because equal ones can differ in encoding and
 * cached count.
 */
function isSameString(a: RedisReply, b: RedisReply): boolean {
  try {
    return isSame(a, b) || (Buffer.isBuffer(a) && Buffer.isBuffer(b) && registersIn(a).equals(registersIn(b)))
  } catch (error) {
    if (error instanceof ReplyError) return false
    throw error
  }
}

async function haveSamePages<Item>(
  [source, node]: ConnectionPair,
  pagesOf: (link: RedisConnection) => AsyncGenerator<Item[], undefined>,
  compared = (item: Item): unknown => item,
): Promise<boolean> {
  const [theirs, ours] = [pagesOf(source), pagesOf(node)]
  for (;;) {
    const [a, b] = await Promise.all([theirs.next(), ours.next()])
    if (!isSame(a.value?.map(compared), b.value?.map(compared))) return false
    if (a.done) return true
  }
}

const callBoth = (pair: ConnectionPair, ...args: (string | Buffer)[]) =>
  Promise.all(pair.map((link) => link.call(...args)))

async function streamDifference(pair: ConnectionPair, key: Buffer): Promise<string | undefined> {
  if (!(await haveSamePages(pair, (link) => entryPages(link, key)))) return 'its entries differ'
  const [theirs, ours] = (await callBoth(pair, 'XINFO', 'STREAM', key)).map(
    (reply) => parseInfoMap(reply)['last-generated-id'],
  )
  if (!isSame(theirs, ours)) return 'its last id differs'
  const groupsIn = (reply: RedisReply) =>
    (reply as RedisReply[]).map(parseInfoMap).map((group) => [group.name, group['last-delivered-id']])
  const [groups, nodeGroups] = (await callBoth(pair, 'XINFO', 'GROUPS', key)).map(groupsIn)
  if (!isSame(groups, nodeGroups)) return 'its groups differ'
  for (const [group] of groups!)
    if (
      !(await haveSamePages(
        pair,
        (link) => pendingPages(link, key, group as Buffer),
        ([id, consumer]) => [id, consumer],
      ))
    )
      return `the pending entries of its group ${keyLabel(0, group as Buffer)} differ`
  return undefined
}

async function memberDifference(
  [source, node]: ConnectionPair,
  key: Buffer,
  type: 'set' | 'zset' | 'hash',
): Promise<string | undefined> {
  for await (const page of memberPages(source, key, type)) {
    const names = type === 'set' ? page : page.filter((_, i) => i % 2 === 0)
    const results = (await node.call(
      { set: 'SMISMEMBER', zset: 'ZMSCORE', hash: 'HMGET' }[type],
      key,
      ...names,
    )) as RedisReply[]
    const differs = (value: RedisReply, i: number) =>
      type === 'set'
        ? value !== 1
        : type === 'hash'
          ? !isSame(value, page[2 * i + 1])
          : value === null || parseScore(value) !== parseScore(page[2 * i + 1]!)
    const at = results.findIndex(differs)
    if (at >= 0) return `its member ${keyLabel(0, names[at]!)} is missing or differs`
  }
  return undefined
}

async function collectionDifference(pair: ConnectionPair, key: Buffer, type: string): Promise<string | undefined> {
  if (!Object.hasOwn(sizeCommands, type)) return 'its type cannot be compared'
  const [theirs, ours] = await callBoth(pair, sizeCommands[type as keyof typeof sizeCommands], key)
  if (theirs !== ours)
    return `it has ${countOf(ours as number, 'member')} in Caskade, and ${countText(theirs as number)} at the source`
  if (type === 'stream') return streamDifference(pair, key)
  if (type !== 'list') return memberDifference(pair, key, type as 'set')
  return (await haveSamePages(pair, (link) => listPages(link, key))) ? undefined : 'its elements differ'
}

/**
 * Returns the keys' expiry times on the Caskade node, as PEXPIRETIME does. -2 means that the key is missing, or that
 * the node rejects its name.
 */
async function timesAt(node: RedisConnection, keys: readonly Buffer[], isExpiryHeld: boolean): Promise<number[]> {
  const replies = await node.tryPipeline(keys.map((key) => ['PEXPIRETIME', key]))
  return replies.map((time) => {
    if (time instanceof RedisError && !time.message.startsWith('ERR')) throw time
    return typeof time !== 'number' ? -2 : isExpiryHeld ? realExpiry(time) : time
  })
}

const isAboutToExpire = (time: number) => time >= 0 && time < Date.now() + expiryToleranceMs

/**
 * Compares keys on the source Redis with those on the Caskade node. Returns a description of the difference for each
 * key, or `undefined` where there is none.
 */
async function differencesOf(
  pair: ConnectionPair,
  keys: readonly Buffer[],
  isExpiryHeld: boolean,
): Promise<(string | undefined)[]> {
  const [source, node] = pair
  const typeCommands = keys.map((key) => ['TYPE', key])
  const [types, nodeTypes] = await Promise.all([source.pipeline(typeCommands), node.tryPipeline(typeCommands)])
  const valueCommands = keys.map((key, i) => [`${types[i]}` === 'string' ? 'GET' : 'EXISTS', key])
  const [values, nodeValues] = await Promise.all([source.tryPipeline(valueCommands), node.tryPipeline(valueCommands)])
  const [times, nodeTimes] = await Promise.all([expiryTimes(source, keys), timesAt(node, keys, isExpiryHeld)])
  const differenceOf = async (key: Buffer, i: number) => {
    const [type, time, nodeTime] = [`${types[i]}`, times[i]!, nodeTimes[i]!]
    if (time === -2) return undefined
    if (nodeTime === -2) return 'it is missing in Caskade'
    if (type !== `${nodeTypes[i]}`) return `it is a ${nodeTypes[i]} in Caskade, and a ${type} at the source`
    if (Math.abs(time - nodeTime) > expiryToleranceMs) return 'its expiry differs'
    if (type !== 'string') return collectionDifference(pair, key, type)
    if (values[i] instanceof RedisError) throw values[i]
    return isSameString(values[i]!, nodeValues[i]!) ? undefined : 'its value differs'
  }
  // A key may expire between its read on the source Redis and its read on the Caskade node. So ignore errors and
  // differences for keys whose expiry time has passed.
  const results = await Promise.allSettled(keys.map(differenceOf))
  return results.map((result, i) => {
    if (result.status === 'fulfilled' && result.value === undefined) return undefined
    if (times[i]! >= 0 && times[i]! <= Date.now()) return undefined
    if (result.status === 'rejected') throw result.reason
    return nodeTimes[i] === -2 && isAboutToExpire(times[i]!) ? undefined : result.value
  })
}

/** Returns those of the given keys that exist on no master of the source Redis. */
async function keysOnlyOnNode(
  sources: readonly RedisSource[],
  database: number,
  keys: readonly Buffer[],
): Promise<Buffer[]> {
  let unknown = [...keys]
  for (const source of sources) {
    if (!(await canSelect(source, database))) continue
    // Ignore error replies, which a Redis Cluster master sends for the keys of other masters.
    const replies = await source.tryPipeline(unknown.map((key) => ['EXISTS', key]))
    unknown = unknown.filter((_, i) => replies[i] !== 1)
  }
  return unknown
}

export const compare: Command = async ({ config, args, out, err }) => {
  const sources = await RedisSource.all(args[0]!, config)
  const client = await NodeClient.from(config)
  const node = new RedisLink(config, client)
  const isTable = config.text('output') === 'table'
  const progress = await createProgress('comparing', err, config.boolean('progress'), () => performance.now())
  let [count, differences] = [0, 0]
  const reportDifference = (database: number, key: Buffer, difference: string) => {
    differences++
    out.write(
      isTable
        ? `${keyLabel(database, key)}: ${difference}\n`
        : `${JSON.stringify({ database, key: isUtf8(key) ? key.toString() : { base64: key.toString('base64') }, difference })}\n`,
    )
  }
  try {
    const isExpiryHeld = await isFollowing(node)
    for (const source of sources)
      for await (const { database, keys: page } of scanKeys(source)) {
        const hasDatabase = await canSelect(node, database)
        for (let at = 0; at < page.length; at += keysPerBatch) {
          const keys = page.slice(at, at + keysPerBatch)
          const results = hasDatabase
            ? await differencesOf([source, node], keys, isExpiryHeld)
            : keys.map(() => 'it is missing in Caskade')
          for (const [i, difference] of results.entries())
            if (difference !== undefined) reportDifference(database, keys[i]!, difference)
        }
        count += page.length
        progress.update(0, 0, count)
      }
    for await (const { database, keys } of scanKeys(node)) {
      const unknown = await keysOnlyOnNode(
        sources,
        database,
        keys.filter((key) => !(isExpiryHeld && isPositionKey(database, key))),
      )
      for (const [i, time] of (await timesAt(node, unknown, isExpiryHeld)).entries())
        if (time !== -2 && !isAboutToExpire(time)) reportDifference(database, unknown[i]!, 'it exists only in Caskade')
    }
  } finally {
    progress.stop()
    for (const each of [...sources, node, client]) each.close()
  }
  const verdict = differences === 0 ? 'no difference' : countOf(differences, 'difference')
  out.write(
    isTable
      ? `compared ${countOf(count, 'key')} of the source: ${verdict}\n`
      : `${JSON.stringify({ keys: count, differences })}\n`,
  )
  return differences === 0 ? exitCode.ok : exitCode.failed
}
