import type { Client, Operation as ClientOperation } from '@caskade/client'
import { valueTag } from '@caskade/engine'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import type { TestClusterNode } from '@caskade/server/testing'
import { Disagreement } from './contents.js'
import type { Outcome } from './deployment.js'
import type { Write } from './model.js'
import { databasePrefix, type Operation } from './operations.js'

export const call = { timeoutMs: 120_000 } as const

/** Sends an operation by its route. The client chooses its own node. */
export function send(operation: Operation, node: TestClusterNode, client: Client): Promise<Outcome> {
  const { route, database } = operation
  if (route === 'http') return overHttp(operation, node)
  const isOfClient = ['single', 'batch', 'range'].includes(route) && database === 0
  return isOfClient ? throughClient(operation, client) : overRedis(operation, node)
}

/** A busy machine can cause the last one. */
const refusals = /TRYAGAIN|CASKADE_(UNAVAILABLE|OVERLOADED|CLOSED)|\b\d+ ms\b/

function outcomeOfError(text: string, { route }: Operation): Outcome {
  if (/UNCERTAIN/.test(text)) return 'unknown'
  if (/is damaged/.test(text)) throw new Disagreement(text)
  if (!refusals.test(text)) throw new Error(`a request by the route ${route} has failed: ${text}`)
  return route === 'range' ? 'unknown' : 'refused'
}

const ttlMsOf = (expiresAt: number | 'keep'): number | undefined =>
  expiresAt === 0 ? undefined : Number(expiresAt) - Date.now()

async function throughClient(operation: Operation, client: Client): Promise<Outcome> {
  const [first] = operation.writes
  const operations = operation.writes.map(
    (write): ClientOperation =>
      write.type === 'put' ? { ...write, ttlMs: ttlMsOf(write.expiresAt) } : { type: 'delete', key: write.key },
  )
  if (operation.isUndone) operations.push({ type: 'check', key: 'absent', ifVersion: 1 })
  try {
    if (first!.type !== 'deleteRange') return (await client.write(operations, call)) === undefined ? 'refused' : 'done'
    await client.clear({ gte: Buffer.from(first!.key), lt: Buffer.from(first!.lt) }, call)
    return 'done'
  } catch (error) {
    return outcomeOfError(`${(error as { code?: string }).code} ${error}`, operation)
  }
}

function httpOperationOf(write: Write): object {
  if (write.type !== 'put') return write
  const { type, key, value, tag, expiresAt } = write
  const put = { type, key, ...(expiresAt !== 0 && { expiresAt }) }
  if (tag === valueTag.binary) return { ...put, value: btoa(value), encoding: 'base64' }
  return { ...put, value: tag === valueTag.json ? JSON.parse(value) : value }
}

async function overHttp(operation: Operation, { url }: TestClusterNode): Promise<Outcome> {
  const operations = operation.writes.map(httpOperationOf)
  if (operation.isUndone) operations.push({ type: 'check', key: 'absent', condition: 'ifExists' })
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ operations }),
  }
  const answer = await fetch(`${url}/api/v1/transactions`, request)
    .then((response) => response.text())
    .catch(() => 'UNCERTAIN')
  if (answer.includes('"success":true')) return 'done'
  return operation.isUndone && answer.includes('CASKADE_CONDITION_FAILED')
    ? 'refused'
    : outcomeOfError(answer, operation)
}

function commandsOf(write: Write, bare: (key: string) => string): string[][] {
  const key = bare(write.key)
  switch (write.type) {
    case 'put': {
      const { value, expiresAt } = write
      return [['SET', key, value, ...(expiresAt === 'keep' ? ['KEEPTTL'] : expiresAt ? ['PXAT', `${expiresAt}`] : [])]]
    }
    case 'delete':
      return [['DEL', key]]
    case 'deleteRange':
      return [['FLUSHDB']]
    case 'expire':
      return [write.expiresAt === 0 ? ['PERSIST', key] : ['PEXPIREAT', key, `${write.expiresAt}`]]
    case 'rename':
      return [['RENAME', key, bare(write.to)]]
    case 'copy':
      return [['COPY', key, bare(write.to), 'REPLACE']]
    case 'fail':
      return [['ZADD', key, '1', 'first', 'no score', 'second']]
    default:
      return collectionCommands(write, key)
  }
}

function collectionCommands(
  { type, collection, members }: Extract<Write, { members: unknown }>,
  key: string,
): string[][] {
  const numberOf = (member: string) => `${Number(member.split('-')[1])}`
  const commands = {
    add: {
      hash: [['HSET', key, ...members.flatMap((member) => [member, numberOf(member)])]],
      list: [['RPUSH', key, ...members]],
      set: [['SADD', key, ...members]],
      zset: [['ZADD', key, ...members.flatMap((member) => [numberOf(member), member])]],
      stream: members.map((member) => ['XADD', key, numberOf(member), 'field', member]),
    },
    remove: {
      hash: [['HDEL', key, ...members]],
      list: [['LPOP', key, `${members.length}`]],
      set: [['SREM', key, ...members]],
      zset: [['ZPOPMIN', key, `${members.length}`]],
      stream: [['XDEL', key, ...members.map(numberOf)]],
    },
  }
  return commands[type][collection]
}

/** Each command in ARGV follows the number of its words. */
const script = `local at = 1
while at <= #ARGV do redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])); at = at + ARGV[at] + 1 end
return 1`

function requestOf({ route, database, writes, isUndone }: Operation): string[][] {
  const bare = (key: string) => key.slice(databasePrefix(database).length)
  const commands = writes.flatMap((write) => commandsOf(write, bare))
  const keys = writes.flatMap((write) => ('to' in write ? [write.key, write.to] : write.key)).map(bare)
  // A limit that Redis lacks undoes all.
  if (isUndone) commands.push(['EXPIRE', keys[0]!, '99999999999999'])
  if (route === 'script')
    return [['EVAL', script, `${keys.length}`, ...keys, ...commands.flatMap((words) => [`${words.length}`, ...words])]]
  return route === 'multi' || commands.length > 1 ? [['MULTI'], ...commands, ['EXEC']] : commands
}

async function overRedis(operation: Operation, { port }: TestClusterNode): Promise<Outcome> {
  const redis = await RespClient.connect(port).catch(() => undefined)
  if (redis === undefined) return 'refused'
  const commands = [['SELECT', `${operation.database}`], ...requestOf(operation)]
  redis.send(Buffer.concat(commands.map(encodeCommand)))
  const replies = await redis.replies(commands.length)
  redis.close()
  if (replies.length < commands.length) return 'unknown'
  const error = replies.find((reply) => reply.startsWith('-'))
  if (error === undefined) return 'done'
  const isWanted = error.includes(operation.isUndone ? 'invalid expire time' : 'not a valid float')
  return isWanted ? 'refused' : outcomeOfError(error, operation)
}
