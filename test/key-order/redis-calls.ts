import { createHash } from 'node:crypto'
import { RespReader } from '@caskade/client/internal'
import { runOnString } from '@caskade/server/random-commands'
import { type Answer, type Call, type CallSource, failureOf, newValue, ttlUnitMs } from './calls.js'
import type { Step } from './order-check.js'

type Words = readonly string[]

/**
 * The forms of each command on one key, by how they use it. `K` is the key, `V` a new value, `N` a small number, `S` and
 * `MS` a time to live, and `@S` and `@MS` an expiry.
 */
const forms: Record<Step['kind'], readonly string[]> = {
  read: [
    ...['get K', 'getex K', 'mget K', 'strlen K', 'getrange K 0 N', 'substr K N -1', 'lcs K K', 'dump K', 'type K'],
    ...['getbit K 7', 'bitcount K', 'bitpos K 1', 'bitfield_ro K get u8 0', 'pfcount K', 'exists K', 'touch K'],
    ...['ttl K', 'pttl K', 'expiretime K', 'pexpiretime K', 'memory usage K'],
    ...['object encoding K', 'object freq K', 'object idletime K', 'object refcount K'],
  ],
  plain: ['set K V', 'set K V ex S', 'set K V pxat @MS', 'setex K S V', 'psetex K MS V', 'mset K V'],
  conditional: [
    ...['set K V nx', 'set K V xx', 'set K V get', 'set K V keepttl', 'setnx K V', 'msetnx K V', 'getset K V'],
    ...['del K', 'unlink K', 'getdel K', 'getex K ex S', 'getex K persist', 'persist K'],
    ...['expire K S', 'expire K S nx', 'pexpire K MS gt', 'expireat K @S', 'pexpireat K @MS', 'expire K 0'],
    ...['incr K', 'decr K', 'incrby K N', 'decrby K N', 'incrbyfloat K N', 'append K N', 'setrange K 1 N'],
    ...['setbit K 7 1', 'bitfield K incrby u2 6 1', 'pfadd K V'],
  ],
}
/** These reveal most about the order, so they make up half of all commands. */
const usualForms: typeof forms = { read: ['get K'], plain: ['set K V'], conditional: ['incr K', 'append K N', 'del K'] }

const script = 'return redis.call(unpack(ARGV))'
const scriptSha = createHash('sha1').update(script).digest('hex')

interface Command {
  readonly words: Words
  readonly kind: Step['kind']
}

const nameOf = (words: Words): string => words.slice(0, /^(object|memory)$/.test(words[0]!) ? 2 : 1).join('|')

function drawCommand(source: CallSource, key: string): Command {
  const { random, startMs } = source
  const kind = random.pick(['read', 'read', 'plain', 'conditional', 'conditional'] as const)
  const fillers: Record<string, () => string | number> = {
    K: () => key,
    V: () => newValue(source),
    N: () => random.between(1, 10),
    S: () => (source.unique() * ttlUnitMs) / 1000,
    MS: () => source.unique() * ttlUnitMs,
    '@S': () => Math.floor((startMs + source.unique() * ttlUnitMs) / 1000),
    '@MS': () => source.expiry(),
  }
  const form = random.chance(0.5)
    ? random.pick(usualForms[kind])
    : forms[kind][source.turns[kind]++ % forms[kind].length]!
  return { kind, words: form.split(' ').map((word) => `${fillers[word]?.() ?? word}`) }
}

/** Leaves out what depends on a node's clock, or on whether a script has called the command. */
function comparable({ startMs }: CallSource, [name]: Words, reply: string): string {
  if (reply.startsWith('-')) return reply.split(' ')[0]!
  if (!reply.startsWith(':')) return reply
  const number = Number(reply.slice(1))
  if (number < 0 || !/^p?(ttl|expiretime)$/.test(name!)) return `${number}`
  const ms = (name!.startsWith('p') ? number : 1000 * number) - (name!.endsWith('time') ? startMs : 0)
  return `in ${Math.abs(Math.round(ms / ttlUnitMs))}`
}

/** The commands run as one step, each by its own handler. */
function stepOf(source: CallSource, key: string, kind: Step['kind'], text: string, commands: readonly Words[]): Step {
  const run: Step['run'] = (found) => {
    let written: ReturnType<Step['run']>['written']
    const replies: string[] = []
    for (const words of commands) {
      const result = runOnString(words, written === undefined ? found : written, source.startMs)
      if (result.written !== undefined) written = result.written
      replies.push(comparable(source, words, result.reply))
    }
    return { reply: replies.join(), written }
  }
  return { key, kind, text: text.replaceAll(key, 'K'), run }
}

const answerOf = (reply: string | undefined, parse: (reply: string) => string | undefined): Answer =>
  reply === undefined ? 'unknown' : (failureOf(reply) ?? { reply: parse(reply) })

/** Splits an array reply. */
function elementsOf(reply: string): string[] {
  if (!reply.startsWith('*')) throw new Error(`expected an array, got ${reply}`)
  const bytes = Buffer.from(reply, 'latin1')
  const reader = new RespReader()
  const elements: string[] = []
  for (let at = reply.indexOf('\n') + 1; at < bytes.length; at += elements.at(-1)!.length)
    elements.push(reply.slice(at, reader.skip(bytes, at, bytes.length)))
  return elements
}

/** One command, or a pipeline. Some commands are called by a script. */
export function pipelineCall(source: CallSource, key: string): Call {
  const { random, ports } = source
  const commands = Array.from({ length: random.pick([1, 1, 1, 1, 2, 3]) }, () => {
    const { words, kind } = drawCommand(source, key)
    // A read-only script must not call GETEX.
    if (!random.chance(0.15) || words[0] === 'getex') return { words, sent: words, kind, way: '' }
    const way = `${ports.hasScriptCache && random.chance(0.5) ? 'evalsha' : 'eval'}${kind === 'read' ? '_ro' : ''}`
    const sent = [way, way.includes('sha') ? scriptSha : script, '1', key, ...words]
    return { words, sent, kind: kind === 'read' ? kind : ('conditional' as const), way: `${way}: ` }
  })
  return {
    names: commands.map(({ sent }) => nameOf(sent)),
    steps: commands.map(({ words, kind, way }) => stepOf(source, key, kind, way + words.join(' '), [words])),
    async send() {
      const replies = await ports.redis(commands.map(({ sent }) => sent))
      return commands.map(({ words }, i) => answerOf(replies[i], (reply) => comparable(source, words, reply)))
    },
  }
}

/** A `GET` or a `SET`. */
export function plainCall(source: CallSource, key: string): Call {
  const words = source.random.chance(0.5) ? ['get', key] : ['set', key, newValue(source)]
  return {
    names: [words[0]!],
    steps: [stepOf(source, key, words[0] === 'get' ? 'read' : 'plain', words.join(' '), [words])],
    send: async () => [answerOf((await source.ports.redis([words]))[0], (reply) => comparable(source, words, reply))],
  }
}

export function multiCall(source: CallSource, key: string): Call {
  // A step cannot tell whether a value that it has written has expired by the node's clock.
  const lasting = { ...source, expiry: () => source.startMs + source.unique() * ttlUnitMs }
  const drawn = [drawCommand(lasting, key), drawCommand(lasting, key)]
  const commands = drawn.map(({ words }) => words)
  const kind = drawn.every((each) => each.kind === 'read') ? 'read' : 'conditional'
  const parse = (reply: string): string =>
    elementsOf(reply)
      .map((element, i) => comparable(source, commands[i]!, element))
      .join()
  return {
    names: ['exec'],
    steps: [stepOf(source, key, kind, `multi: ${commands.map((words) => words.join(' ')).join('; ')}`, commands)],
    send: async () => [answerOf(await source.ports.exec(commands), parse)],
  }
}

/** A command on several keys, which is one step on each. `MSET` gives all the same value. */
export function severalKeysCall(
  source: CallSource,
  keys: readonly string[],
  name: string = source.random.pick(['mget', 'mset', 'del', 'unlink', 'exists', 'touch']),
): Call {
  const value = name === 'mset' ? [newValue(source)] : []
  const kind = name === 'mset' ? 'plain' : name === 'del' || name === 'unlink' ? 'conditional' : 'read'
  const partOf = (reply: string, i: number): string | undefined => {
    if (name === 'mget') return `*1\r\n${elementsOf(reply)[i]}`
    if (!reply.startsWith(':')) return reply
    // A sum tells about each key only if it counts all or none.
    const share = Number(reply.slice(1)) / keys.length
    return share > 0 && share < 1 ? undefined : `${share}`
  }
  return {
    names: [name],
    steps: keys.map((key) => stepOf(source, key, kind, `${name} ${key} ${value} …`, [[name, key, ...value]])),
    async send() {
      const [reply] = await source.ports.redis([[name, ...keys.flatMap((key) => [key, ...value])]])
      return keys.map((_, i) => answerOf(reply, (text) => partOf(text, i)))
    },
  }
}
