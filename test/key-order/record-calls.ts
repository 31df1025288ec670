/* The calls that work on whole records: those of HTTP, of the package, and the two commands that the package sends. */
import { stringsIn } from '@caskade/client/internal'
import type { RemoteDatabase } from 'caskade'
import { type Answer, type Call, type CallSource, failureOf, newValue, type RecordWrite, ttlUnitMs } from './calls.js'
import type { Step } from './order-check.js'

const absent = 'nothing'
const textOf = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString('latin1')
const foundAnswer = (value: string | undefined, version?: number): Answer => ({ reply: value ?? absent, version })

const readStep = (key: string, text: string): Step => ({
  key,
  text,
  kind: 'read',
  run: (found) => ({ reply: found?.value ?? absent }),
})

/** Its reply is whether the condition holds. With `reportsDeletion`, a deletion also needs a record. */
function writeStep({ startMs }: CallSource, name: string, write: RecordWrite, reportsDeletion = false): Step {
  const { key, value, ttlMs } = write
  const condition = write.condition ?? (reportsDeletion && value === null ? 'exists' : undefined)
  return {
    key,
    text: `${name} ${value ?? 'delete'}${ttlMs ? ` ttl ${ttlMs}` : ''}${condition === undefined ? '' : ` if ${condition}`}`,
    kind: condition === undefined ? 'plain' : 'conditional',
    run(found, version) {
      const holds = condition === 'exists' ? found !== null : condition === undefined || condition === version
      const written = value === null ? null : { value, expiresAt: ttlMs && startMs + ttlMs }
      return holds ? { reply: 'true', written } : { reply: 'false' }
    },
  }
}

function drawWrite(source: CallSource, key: string, conditions: readonly ('version' | 'exists')[]): RecordWrite {
  const { random, versions } = source
  const value = random.chance(0.3) ? null : newValue(source)
  const ttlMs = value !== null && random.chance(0.2) ? source.unique() * ttlUnitMs : 0
  const wanted = conditions.length > 0 && random.chance(0.6) ? random.pick(conditions) : undefined
  const version = random.chance(0.7) ? versions.get(key) : undefined
  return { key, value, ttlMs, condition: wanted === 'version' ? (version ?? (value === null ? undefined : 0)) : wanted }
}

function callOf(name: string, steps: readonly Step[], send: () => Promise<readonly Answer[]>): Call {
  const failed = (error: Error & { code?: string }): Answer[] => {
    const failure = failureOf(error.code ?? '')
    if (failure === undefined) throw error
    // A batch that fails may have written some of its keys.
    return steps.map(() => (steps.length > 1 ? 'unknown' : failure))
  }
  return { names: [name], steps, send: () => send().catch(failed) }
}

export function httpRead({ ports }: CallSource, keys: readonly string[]): Call {
  const isBatch = keys.length > 1
  const name = isBatch ? 'POST /api/v1/kv/batch' : 'GET /api/v1/kv/{key}'
  return callOf(
    name,
    keys.map((key) => readStep(key, name)),
    async () => (await ports.read(keys, isBatch)).map((found) => foundAnswer(found?.value, found?.version)),
  )
}

function httpWrite(source: CallSource, writes: readonly RecordWrite[], isBatch: boolean): Call {
  const name = isBatch ? 'POST /api/v1/kv/batch/write' : `${writes[0]!.value ? 'PUT' : 'DELETE'} /api/v1/kv/{key}`
  return callOf(
    name,
    writes.map((write) => writeStep(source, name, write)),
    async () => {
      const reply = `${await source.ports.write(writes, isBatch)}`
      return writes.map(() => ({ reply }))
    },
  )
}

/** A batch that gives all keys the same value. */
export function batchPut(source: CallSource, keys: readonly string[]): Call {
  const value = newValue(source)
  const writes = keys.map((key) => ({ key, value, ttlMs: 0 }))
  return httpWrite(source, writes, true)
}

export function httpCall(source: CallSource, keys: readonly string[]): Call {
  const { random } = source
  const key = random.pick(keys)
  if (random.chance(0.4)) return httpRead(source, random.pick([[key], [key], keys]))
  if (random.chance(0.85))
    return httpWrite(source, [drawWrite(source, key, ['version', 'version', 'exists'])], random.chance(0.2))
  const writes = keys.map((each) => drawWrite(source, each, []))
  return httpWrite(source, writes, true)
}

export function clientCommandCall(source: CallSource, key: string): Call {
  const send = async (words: string[], parse: (reply: string) => Answer): Promise<Answer[]> => {
    const [reply] = await source.ports.redis([words])
    const failure = reply === undefined ? 'unknown' : failureOf(reply)
    if (failure === undefined && reply!.startsWith('-')) throw new Error(`${words[0]}: ${reply}`)
    return [failure ?? parse(reply!)]
  }
  if (source.random.chance(0.4))
    return callOf('caskade.read', [readStep(key, 'caskade.read')], () =>
      send(['caskade.read', key, '', ''], (reply) =>
        foundAnswer(stringsIn(reply)[0] ?? undefined, Number(/:(\d+)/.exec(reply)?.[1] ?? 0)),
      ),
    )
  const write = drawWrite(source, key, ['version'])
  const { value, ttlMs, condition = '' } = write
  const words = ['caskade.write', key, value === null ? 'delete' : '1', value ?? '', `${ttlMs}`, `${condition}`]
  return callOf('caskade.write', [writeStep(source, 'caskade.write', write, true)], () =>
    send([...words, '', '', '', '', ''], (reply) => ({ reply: `${/^:[1-9]/.test(reply)}` })),
  )
}

export function packageCall(source: CallSource, db: RemoteDatabase<string>, keys: readonly string[]): Call {
  const { random, startMs } = source
  const key = random.pick(keys)
  const asBytes = { encoding: 'bytes' } as const
  const one = (name: string, step: Step, send: () => Promise<Answer>): Call =>
    callOf(name, [step], async () => [await send()])
  const write = drawWrite(source, key, ['version'])
  const { value, condition } = write
  const ifVersion = condition ? { ifVersion: condition as number } : {}
  const options = {
    ...(write.ttlMs && { ttl: write.ttlMs }),
    ...ifVersion,
    ...(condition === 0 && { ifNotExists: true }),
  }
  const putOrDelete = (): Call =>
    value === null
      ? one('del()', writeStep(source, 'del()', write, true), async () => ({
          reply: `${await db.del(key, ifVersion)}`,
        }))
      : one('put()', writeStep(source, 'put()', write), async () => ({
          reply: `${(await db.put(key, value, options)) !== undefined}`,
        }))
  const batch = (): Call =>
    one('batch()', writeStep(source, 'batch()', write), async () => ({
      reply: `${await db.batch([value === null ? { type: 'del', key, ...ifVersion } : { type: 'put', key, value, ...options }])}`,
    }))
  const expire = (): Call => {
    const ttlMs = source.unique() * ttlUnitMs
    const run: Step['run'] = (found) =>
      found === null ? { reply: 'false' } : { reply: 'true', written: { ...found, expiresAt: startMs + ttlMs } }
    // It begins with a plain read, and ends there if the key is missing.
    return one('expire()', { key, text: `expire() ${ttlMs}`, kind: 'conditional', run }, async () =>
      (await db.expire(key, ttlMs)) === undefined ? { reply: 'false', kind: 'read' } : { reply: 'true' },
    )
  }
  const update = (): Call => {
    const next = newValue(source)
    const ttl = source.unique() * ttlUnitMs
    // The package decodes the value, so only numbers can be compared.
    const describe = (old: string | undefined): string => (old === undefined ? absent : /^-?\d+$/.test(old) ? old : '?')
    const written = { value: next, expiresAt: startMs + ttl }
    const run: Step['run'] = (found) => ({ reply: describe(found?.value), written })
    return one('update()', { key, text: `update() ${next} ttl ${ttl}`, kind: 'conditional', run }, async () => {
      const seen: string[] = []
      const change = (old: string | undefined): string => {
        seen.push(describe(old === undefined ? old : `${old}`))
        return next
      }
      await db.update(key, change, { ttl })
      return { reply: seen.at(-1) }
    })
  }
  const has: Step = { key, text: 'has()', kind: 'read', run: (found) => ({ reply: `${found !== null}` }) }
  return random.pick<() => Call>([
    () => one('get()', readStep(key, 'get()'), async () => foundAnswer(textOf(await db.get(key, asBytes)))),
    () => one('has()', has, async () => ({ reply: `${await db.has(key)}` })),
    () =>
      one('getEntry()', readStep(key, 'getEntry()'), async () => {
        const entry = await db.getEntry(key, asBytes)
        return foundAnswer(textOf(entry?.value), entry?.version)
      }),
    () =>
      callOf(
        'getMany()',
        keys.map((each) => readStep(each, 'getMany()')),
        async () => (await db.getMany(keys, asBytes)).map((bytes) => foundAnswer(textOf(bytes))),
      ),
    ...[putOrDelete, putOrDelete, putOrDelete, batch, expire, update],
  ])()
}
