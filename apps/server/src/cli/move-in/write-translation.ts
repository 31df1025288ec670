import { type Argument, counterText, keyWarning } from '../../rdb/rdb-format.js'
import { lower } from './source-writes.js'
import { bitopScript, countScript, deleteScript, releaseScript, trimScript } from './write-scripts.js'

/*
 * Translates replicated commands into commands that Caskade supports. See
 * docs/reference/redis-import.md#writes-of-redis-8-and-valkey-9.
 *
 * A master replicates only writes whose conditions held, so conditions are dropped. An unknown option is never dropped:
 * it stays in the command, which is then rejected and reported.
 */

export interface TranslatedCommand {
  /** The command's name. For a script, the name of the command that it emulates. */
  readonly name: string
  readonly argv: readonly Argument[]
  /** The keys of the emulated command. Set only for a script. */
  readonly keys?: Buffer[]
}

interface Translation {
  /**
   * The commands that replace the source's command. If the import is interrupted between two of them, all are replayed,
   * so they must be idempotent.
   */
  readonly steps: readonly TranslatedCommand[]
  /** The reason why the command cannot be applied, if any. */
  readonly problem?: string
  readonly warning?: string | undefined
}

/** Translates one command, or returns `undefined` to leave it unchanged. */
type Rule = (argv: Buffer[], name: string) => Translation | undefined

const command = (name: string, args: readonly Argument[]): Translation => ({
  steps: [{ name, argv: [name, ...args] }],
})

function script(
  name: string,
  source: string,
  keys: Buffer[],
  args: readonly Argument[],
  scratchCount = 0,
): Translation {
  const all = [...keys, ...Array.from({ length: scratchCount }, (_, i) => `caskade:import:scratch:${i}`)]
  const counts = scratchCount > 0 ? [`${scratchCount}`] : []
  return { steps: [{ name, keys, argv: ['EVAL', source, `${all.length}`, ...all, ...counts, ...args] }] }
}

/**
 * Appends `-0` to a stream id that has no sequence number. The Lua scripts use an id as both ends of a range, where an
 * incomplete id would match many entries.
 */
const fullId = (id: Buffer): Argument => (id.includes('-') ? id : `${id}-0`)

/** Maps each option to its number of arguments, or to a function that computes that number from the first argument. */
type Syntax = Readonly<Record<string, number | ((next: string) => number)>>

/**
 * Parses the options from index `start`. `options` maps each name to the option and its arguments, and `rest` begins at
 * the first argument that is not an option.
 */
function parseOptions(argv: Buffer[], start: number, syntax: Syntax) {
  const options = new Map<string, Buffer[]>()
  let at = start
  for (let name = lower(argv[at]); Object.hasOwn(syntax, name); name = lower(argv[at])) {
    const count = syntax[name]!
    const end = at + 1 + (typeof count === 'number' ? count : count(lower(argv[at + 1])))
    options.set(name, argv.slice(at, end))
    at = end
  }
  const pick = (some: Syntax): Buffer[] => Object.keys(some).flatMap((name) => options.get(name) ?? [])
  return { options, pick, rest: argv.slice(at) }
}

const counted = (width: number) => (count: string) => 1 + width * Math.max(0, Number(count))
const threshold = (next: string) => (next === '=' || next === '~' ? 2 : 1)

const times: Syntax = { ex: 1, px: 1, exat: 1, pxat: 1 }
const expiry: Syntax = { ...times, keepttl: 0 }
const setOptions: Syntax = { ...expiry, nx: 0, xx: 0, get: 0, ifeq: 1, ifne: 1, ifdeq: 1, ifdne: 1 }
const references: Syntax = { keepref: 0, delref: 0, acked: 0 }
const bounds: Syntax = { maxlen: threshold, minid: threshold }
const producers: Syntax = { idmp: 2, idmpauto: 1 }
const trimOptions: Syntax = { ...references, ...bounds, ...producers, nomkstream: 0, limit: 1 }

const set: Rule = (argv) => {
  if (argv.length === 3) return undefined
  const { pick, rest } = parseOptions(argv, 3, setOptions)
  return command('set', [argv[1]!, argv[2]!, ...pick(expiry), ...rest])
}

const msetex: Rule = (argv) => {
  const pairs = argv.slice(2, 2 + 2 * Number(lower(argv[1])))
  const { pick, rest } = parseOptions(argv, 2 + pairs.length, setOptions)
  const options = [...pick(expiry), ...rest]
  return {
    steps: pairs.flatMap((key, i) => (i % 2 === 0 ? command('set', [key, pairs[i + 1]!, ...options]).steps : [])),
  }
}

const expiringFields: Rule = (argv, name) => ({ steps: [{ name, argv }], problem: keyWarning.expiringFields })

const hsetex: Rule = (argv, name) => {
  const { options, pick, rest } = parseOptions(argv, 2, { ...expiry, nx: 0, xx: 0, fnx: 0, fxx: 0, fields: counted(2) })
  const fields = options.get('fields')
  if (rest.length > 0 || fields === undefined) return undefined
  return pick(times).length > 0 ? expiringFields(argv, name) : command('hset', [argv[1]!, ...fields.slice(2)])
}

const bitop: Rule = (argv, name) =>
  /^(?:diff1?|andor|one)$/.test(lower(argv[1]))
    ? script(name, bitopScript, argv.slice(2), [lower(argv[1])], 3)
    : undefined

const combineSorted: Rule = (argv, name) => {
  const keys = argv.slice(3, 3 + Number(lower(argv[2])))
  const { options, rest } = parseOptions(argv, 3 + keys.length, { weights: keys.length, aggregate: 1 })
  if (rest.length > 0 || lower(options.get('aggregate')?.[1]) !== 'count') return undefined
  return script(name, countScript, [argv[1]!, ...keys], [name, ...(options.get('weights') ?? [])], keys.length + 1)
}

const ackedTrim = 'Redis does not send all that decides a trim with ACKED, so acknowledged entries may differ'

/**
 * Translates XADD and XTRIM, and drops their LIMIT option. A Redis master replicates an approximate trim (`~`) with the
 * exact bound at which it stopped, but leaves LIMIT in the command, although only an approximate trim takes one.
 */
const addOrTrim: Rule = (argv, name) => {
  const { options, pick, rest } = parseOptions(argv, 2, trimOptions)
  const [key, bound, mode] = [argv[1]!, pick(bounds), lower(pick(references)[0])]
  const warning = pick(producers).length > 0 ? keyWarning.producers : undefined
  // A master also replicates an XADD that it ignored as a duplicate (IDMP). Such a command still has the id `*`, and is
  // skipped.
  if (warning !== undefined && lower(rest[0]) === '*') return { steps: [], warning }
  const entry = [...(options.get('nomkstream') ?? []), ...rest]
  if (bound.length === 0 || (mode !== 'acked' && mode !== 'delref'))
    return { ...command(name, [key, ...bound, ...entry]), warning }
  if (name === 'xtrim' && rest.length > 0) return undefined
  return {
    ...script(name, trimScript, [key], [mode, lower(bound[0]), bound.at(-1)!, ...entry]),
    warning: mode === 'acked' ? ackedTrim : warning,
  }
}

const deleteEntries: Rule = (argv, name) => {
  const { options, pick, rest } = parseOptions(argv, name === 'xackdel' ? 3 : 2, { ...references, ids: counted(1) })
  const ids = options.get('ids')
  if (rest.length > 0 || ids === undefined) return undefined
  return script(
    name,
    deleteScript,
    [argv[1]!],
    [lower(pick(references)[0]), name, argv[2]!, ...ids.slice(2).map(fullId)],
  )
}

const xnack: Rule = (argv, name) => {
  const { options, rest } = parseOptions(argv, 3, {
    silent: 0,
    fail: 0,
    fatal: 0,
    ids: counted(1),
    retrycount: 1,
    force: 0,
  })
  const ids = options.get('ids')
  if (rest.length > 0 || ids === undefined) return undefined
  const count = options.get('retrycount')?.[1] ?? (options.has('fatal') ? Number.POSITIVE_INFINITY : undefined)
  const deliveries = count === undefined ? lower(argv[3]) : counterText(Number(`${count}`))
  const args = [argv[2]!, deliveries, `${options.has('force')}`, ...ids.slice(2).map(fullId)]
  return { ...script(name, releaseScript, [argv[1]!], args), warning: keyWarning.released }
}

/**
 * Translates XCLAIM by clamping its RETRYCOUNT to `counterMax`. A master always replicates it for one id and with the
 * same options, so the argument positions are fixed.
 */
const xclaim: Rule = (argv, name) =>
  lower(argv[8]) === 'retrycount'
    ? command(name, [...argv.slice(1, 9), counterText(Number(lower(argv[9]))), ...argv.slice(10)])
    : undefined

const producerCommand: Rule = () => ({ steps: [], warning: keyWarning.producers })

const rules = new Map(
  Object.entries<Rule>({
    set,
    // MSETNX becomes MSET, which can be split by key if it is too large for one transaction.
    msetnx: (argv) => command('mset', argv.slice(1)),
    msetex,
    delex: (argv) => command('del', [argv[1]!]),
    bitop,
    hsetex,
    hgetdel: (argv) => (lower(argv[2]) === 'fields' ? command('hdel', [argv[1]!, ...argv.slice(4)]) : undefined),
    hpexpireat: expiringFields,
    hpersist: () => ({ steps: [] }),
    zunionstore: combineSorted,
    zinterstore: combineSorted,
    xadd: addOrTrim,
    xtrim: addOrTrim,
    xdelex: deleteEntries,
    xackdel: deleteEntries,
    xnack,
    xclaim,
    xcfgset: producerCommand,
    xidmprecord: producerCommand,
  }),
)

/** Translates a replicated command. `name` is its name in lower case. */
export const translate = (name: string, argv: Buffer[]): Translation =>
  rules.get(name)?.(argv, name) ?? { steps: [{ name, argv }] }
