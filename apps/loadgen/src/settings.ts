import { readFileSync, statSync } from 'node:fs'
import type { Target } from '@caskade/client/internal'
import { type FailCondition, parseFailIf } from './fail-if.js'
import { type Distribution, distributions, type Hotspot } from './key-chooser.js'
import { parseCount, parseDuration, parseFraction, parseTarget } from './quantity.js'
import { verifiableBytesMin } from './value-codec.js'
import { benchName, operationNames, type Workload, workloadNamed, workloads } from './workload.js'

type Protocol = 'resp' | 'http'
export const storeKinds = ['lsm', 'bitcask'] as const
export type StoreKind = (typeof storeKinds)[number]
type PhaseChoice = 'both' | 'load' | 'run' | 'verify'

const readBatchMax = 1000
/** Maximum number of keys in flight across all connections. Bounds the generator's memory. */
const inFlightMax = 1_000_000
const valueBytesMax = 8 * 1024 * 1024
const defaultPorts: Record<Protocol, number> = { resp: 7379, http: 7380 }
const defaultTlsPorts: Record<Protocol, number> = { resp: 9379, http: 9380 }

/**
 * The validated settings of a load generator run, as `settingsFrom` returns them. Each default applies if its
 * command-line flag is absent.
 */
export interface Settings {
  /**
   * The operation mix, key distribution and record size (`--workload`).
   * @default YCSB workload `a`
   */
  workload: Workload
  /**
   * The phases to run (`--phase`). `load` inserts the records, `run` executes the workload, and `both` does one after
   * the other. `verify` (`--verify-only`) reads every record and checks it against the state file.
   * @default 'both'
   */
  phase: PhaseChoice
  /**
   * Whether to use the Redis protocol or Caskade's HTTP API (`--protocol`).
   * @default 'resp'
   */
  protocol: Protocol
  /**
   * The servers, to which connections are assigned round-robin (`--target`).
   * @default 127.0.0.1, at port 7379 for RESP or 7380 for HTTP (9379 or 9380 with TLS)
   */
  targets: Target[]
  /**
   * Storage backends to compare (`--store`). If any are given, `loadgenMain` ignores `targets`, and runs the load
   * against a temporary node of each backend in turn. `runLoadgen` ignores this setting.
   * @default []
   */
  stores: StoreKind[]
  /**
   * User name to log in with (`--user`).
   * @default the environment variable `CASKADE_USER`, else the server's default user
   */
  user?: string | undefined
  /**
   * Password to log in with (`--password`).
   * @default the environment variable `CASKADE_PASSWORD`, else none
   */
  password: string | undefined
  /**
   * Number of records that the load phase inserts and the run phase expects (`--records`).
   * @default 100_000
   */
  records: number
  /**
   * Number of measured operations after which the run phase ends (`--operations`), or `Infinity` if `durationMs` ends
   * it.
   * @default Infinity
   */
  operations: number
  /**
   * Length of the run phase after the warm-up, in milliseconds (`--duration`), or `Infinity` if `operations` ends it.
   * @default 10_000
   */
  durationMs: number
  /**
   * Initial part of the run phase that the report excludes, in milliseconds (`--warmup`).
   * @default 1000
   */
  warmUpMs: number
  /**
   * Operations per second to schedule across all connections in the run phase (`--rate`). This makes the run an open
   * loop, whose latencies are measured from the scheduled times.
   * @default undefined (closed loop: each connection keeps `pipeline` operations in flight)
   */
  rate: number | undefined
  /**
   * Number of connections across all targets (`--connections`).
   * @default 50
   */
  connections: number
  /**
   * Maximum number of operations in flight on each connection (`--pipeline`).
   * @default 1
   */
  pipeline: number
  /**
   * Number of keys that each read operation of the run phase requests, up to 1000 (`--read-batch`).
   * @default 1
   */
  readBatch: number
  /**
   * Size of each value in bytes, up to 8 MiB (`--value-bytes`).
   * @default the workload's field count times its field size: 1000, or 100 for `mix-70-30`
   */
  valueBytes: number
  /**
   * Parameters of the `hotspot` distribution (`--hotspot-records`, `--hotspot-operations`).
   * @default 80 % of the operations use 20 % of the records
   */
  hotspot: Hotspot
  /**
   * Prefix of every key (`--key-prefix`).
   * @default 'user'
   */
  keyPrefix: string
  /**
   * Random seed (`--seed`). With the same seed and settings, each connection sends the same operations.
   * @default 1
   */
  seed: number
  /**
   * Whether to check every value read for corruption, staleness and loss (`--verify` or `--verify-only`).
   * @default false
   */
  verify: boolean
  /**
   * File that carries the acknowledged writes from one verified run to the next (`--state`).
   * @default undefined
   */
  stateFile: string | undefined
  /**
   * Time without a reply after which a connection is closed and reopened, in milliseconds (`--timeout`).
   * @default 10_000
   */
  timeoutMs: number
  /**
   * Time without any open connection after which the run ends, in milliseconds (`--reconnect`).
   * @default 30_000
   */
  reconnectMs: number
  /**
   * Name of the benchmark in reports (`--bench`).
   * @default the workload's name, such as 'ycsb-a'
   */
  bench: string
  /**
   * Name of the measured system in reports (`--subject`).
   * @default the protocol and targets, such as 'resp://127.0.0.1:7379'
   */
  subject: string
  /**
   * Conditions such as `p99>10ms`, any of which gives exit code 1 if the last phase meets it (`--fail-if`).
   * @default []
   */
  failIf: FailCondition[]
  /**
   * Whether to print results as JSON lines instead of text (`--json`).
   * @default false
   */
  json: boolean
  /**
   * Whether to omit the progress line that is printed every second (`--quiet`).
   * @default false
   */
  quiet: boolean
  /**
   * File to which the last phase's latency percentiles are written, for HdrHistogram's plotter (`--hgrm`).
   * @default undefined
   */
  hgrmFile: string | undefined
  /**
   * File to which a self-contained HTML report is written (`--html`).
   * @default undefined
   */
  htmlFile: string | undefined
}

/** The command-line options before validation. */
export interface RawOptions {
  workload: string
  phase: string
  protocol: string
  target: string[]
  store?: string
  tls?: boolean
  tlsCaFile?: string
  tlsCertFile?: string
  tlsKeyFile?: string
  user?: string
  password?: string
  records: string
  operations?: string
  duration?: string
  warmup: string
  rate?: string
  connections: string
  pipeline: string
  readBatch: string
  fieldCount?: string
  fieldBytes?: string
  valueBytes?: string
  distribution?: string
  hotspotRecords: string
  hotspotOperations: string
  scanLengthMax?: string
  keyPrefix: string
  seed: string
  verify?: boolean
  verifyOnly?: boolean
  state?: string
  timeout: string
  reconnect: string
  bench?: string
  subject?: string
  failIf: string[]
  json?: boolean
  quiet?: boolean
  hgrm?: string
  html?: string
}

export function settingsOf(raw: RawOptions): Settings {
  const protocol = choice('--protocol', raw.protocol, ['resp', 'http'] as const)
  const phase = raw.verifyOnly ? 'verify' : choice('--phase', raw.phase, ['both', 'load', 'run'] as const)
  const workload = workloadOf(raw)
  const records = parseCount('--records', raw.records, 1, 2 ** 31)
  const targets = targetsOf(raw, protocol)
  const limits = limitsOf(raw)
  const settings: Settings = {
    workload,
    phase,
    protocol,
    targets,
    stores: storesOf(raw),
    user: raw.user,
    password: raw.password,
    records,
    ...limits,
    warmUpMs: parseDuration('--warmup', raw.warmup),
    rate: raw.rate === undefined ? undefined : parseCount('--rate', raw.rate, 1),
    connections: parseCount('--connections', raw.connections, 1, 10_000),
    pipeline: parseCount('--pipeline', raw.pipeline, 1, 65_536),
    readBatch: parseCount('--read-batch', raw.readBatch, 1, readBatchMax),
    valueBytes:
      raw.valueBytes === undefined
        ? workload.fieldCount * workload.fieldBytes
        : parseCount('--value-bytes', raw.valueBytes, 1),
    hotspot: {
      records: parseFraction('--hotspot-records', raw.hotspotRecords),
      operations: parseFraction('--hotspot-operations', raw.hotspotOperations),
    },
    keyPrefix: raw.keyPrefix,
    seed: parseCount('--seed', raw.seed, 0),
    verify: raw.verify === true || raw.verifyOnly === true,
    stateFile: raw.state,
    timeoutMs: parseDuration('--timeout', raw.timeout),
    reconnectMs: parseDuration('--reconnect', raw.reconnect),
    bench: raw.bench ?? benchName(workload),
    subject: raw.subject ?? `${protocol}://${targets.map(({ host, port }) => `${host}:${port}`).join(',')}`,
    failIf: raw.failIf.map(parseFailIf),
    json: raw.json === true,
    quiet: raw.quiet === true,
    hgrmFile: raw.hgrm,
    htmlFile: raw.html,
  }
  refuseContradictions(settings)
  return settings
}

function targetsOf(raw: RawOptions, protocol: Protocol): Target[] {
  const tls = tlsOf(raw)
  const texts = raw.target.length > 0 ? raw.target : [`127.0.0.1:${(tls ? defaultTlsPorts : defaultPorts)[protocol]}`]
  return texts.map((text) => ({ ...parseTarget(text), ...(tls && { tls }) }))
}

function tlsOf({ tls, tlsCaFile, tlsCertFile, tlsKeyFile, store }: RawOptions): Target['tls'] {
  if (tls !== true && (tlsCaFile ?? tlsCertFile ?? tlsKeyFile) === undefined) return undefined
  if (store !== undefined)
    throw new Error('--store cannot be combined with the --tls options, because it starts nodes without TLS')
  if ((tlsCertFile === undefined) !== (tlsKeyFile === undefined))
    throw new Error('--tls-cert-file and --tls-key-file must be given together')
  const read = (path: string | undefined) => {
    if (path === undefined) return undefined
    if (statSync(path).size > 4 << 20)
      throw new Error(`${path} is larger than 4 MiB, so it cannot be a certificate or key`)
    return readFileSync(path)
  }
  return { ca: read(tlsCaFile), cert: read(tlsCertFile), key: read(tlsKeyFile) }
}

function workloadOf(raw: RawOptions): Workload {
  const workload = workloadNamed(raw.workload)
  if (workload === undefined) {
    throw new Error(`--workload must be one of ${workloads.map(({ name }) => name).join(', ')}, got '${raw.workload}'`)
  }
  const count = (name: string, text: string | undefined, fallback: number) =>
    text === undefined ? fallback : parseCount(name, text, 1, valueBytesMax)
  return {
    ...workload,
    distribution:
      raw.distribution === undefined
        ? workload.distribution
        : choice<Distribution>('--distribution', raw.distribution, distributions),
    fieldCount: count('--field-count', raw.fieldCount, workload.fieldCount),
    fieldBytes: count('--field-bytes', raw.fieldBytes, workload.fieldBytes),
    scanLengthMax:
      raw.scanLengthMax === undefined
        ? workload.scanLengthMax
        : parseCount('--scan-length-max', raw.scanLengthMax, 1, 10_000),
  }
}

function storesOf({ store, target }: RawOptions): StoreKind[] {
  if (store === undefined) return []
  if (target.length > 0)
    throw new Error('--store starts new nodes, and --target names a running one: give only one of them')
  const stores = store.split(',').map((name) => choice('--store', name, storeKinds))
  if (new Set(stores).size < stores.length) throw new Error(`--store must name each backend only once, got '${store}'`)
  return stores
}

function limitsOf(raw: RawOptions): { operations: number; durationMs: number } {
  if (raw.operations !== undefined && raw.duration !== undefined) {
    throw new Error('--operations and --duration must not be given together')
  }
  if (raw.operations !== undefined) {
    return { operations: parseCount('--operations', raw.operations, 1), durationMs: Number.POSITIVE_INFINITY }
  }
  const durationMs = parseDuration('--duration', raw.duration ?? '10s')
  if (durationMs <= 0) throw new Error('--duration must be more than 0 s')
  return { operations: Number.POSITIVE_INFINITY, durationMs }
}

function refuseContradictions(settings: Settings): void {
  refuseForNewNodes(settings)
  const { phase, protocol, workload, verify, stateFile, valueBytes, keyPrefix } = settings
  if (phase !== 'load' && phase !== 'verify' && protocol === 'resp' && workload.proportions[3] > 0) {
    throw new Error(`workload ${workload.name} scans in key order, which RESP's SCAN cannot do: use --protocol http`)
  }
  if (settings.connections * settings.pipeline * settings.readBatch > inFlightMax) {
    throw new Error(`the product of --connections, --pipeline and --read-batch must be at most ${inFlightMax}`)
  }
  if (valueBytes > valueBytesMax) throw new Error(`a value must have at most ${valueBytesMax} bytes, got ${valueBytes}`)
  if (verify && phase !== 'verify' && valueBytes < verifiableBytesMin) {
    throw new Error(
      `--verify needs values of at least ${verifiableBytesMin} bytes, because each contains its key, a ` +
        `sequence number and a checksum, got ${valueBytes}`,
    )
  }
  if (phase === 'verify' && stateFile === undefined) {
    throw new Error('--verify-only needs --state FILE, as written by a run with --verify --state FILE')
  }
  if (phase === 'run' && verify && stateFile === undefined) {
    throw new Error('--phase run --verify needs --state FILE, as written by --phase load --verify --state FILE')
  }
  if (stateFile !== undefined && !verify) throw new Error('--state needs --verify or --verify-only')
  if (!/^[A-Za-z0-9._~:-]{0,200}$/.test(keyPrefix)) {
    throw new Error(
      '--key-prefix must have at most 200 characters, and only letters, digits or one of "._~:-", got ' +
        `'${keyPrefix}'`,
    )
  }
}

function refuseForNewNodes({ stores, phase, stateFile, htmlFile, hgrmFile }: Settings): void {
  if (stores.length === 0) return
  if (phase === 'run' || phase === 'verify' || stateFile !== undefined)
    throw new Error('--store starts empty nodes: leave out --phase run, --state and --verify-only')
  if (stores.length > 1 && (htmlFile !== undefined || hgrmFile !== undefined))
    throw new Error('--html and --hgrm cannot show several backends: give only one with --store')
}

function choice<T extends string>(name: string, text: string, choices: readonly T[]): T {
  const found = choices.find((each) => each === text.toLowerCase())
  if (found === undefined) throw new Error(`${name} must be one of ${choices.join(', ')}, got '${text}'`)
  return found
}

/** Returns a phase's settings as display text for the reports. */
export function describeSettings(settings: Settings, phase: 'load' | 'run' | 'verify'): Record<string, string> {
  return {
    ...(phase === 'run' ? describeRun(settings) : {}),
    records: String(settings.records),
    'value bytes': String(settings.valueBytes),
    protocol: `${settings.protocol}${settings.targets[0]?.tls ? ' with TLS' : ''}`,
    target: settings.targets.map(({ host, port }) => `${host}:${port}`).join(', '),
    connections: String(settings.connections),
    pipeline: String(settings.pipeline),
    verify: settings.verify ? 'yes' : 'no',
    'Node.js': process.version,
  }
}

function describeRun(settings: Settings): Record<string, string> {
  const { workload, hotspot, operations, durationMs } = settings
  const mix = workload.proportions.flatMap((proportion, kind) =>
    proportion > 0 ? [`${Math.round(proportion * 100)} % ${operationNames[kind]}`] : [],
  )
  return {
    workload: `${workload.name}: ${workload.title} (${mix.join(', ')})`,
    distribution:
      workload.distribution === 'hotspot'
        ? `hotspot (${hotspot.operations} of the operations use ${hotspot.records} of the records)`
        : workload.distribution,
    ...(settings.readBatch > 1 ? { 'keys per read': String(settings.readBatch) } : {}),
    loop: settings.rate === undefined ? 'closed' : `open, ${settings.rate} ops/s`,
    length: operations === Number.POSITIVE_INFINITY ? `${durationMs / 1000} s` : `${operations} operations`,
    'warm-up': `${settings.warmUpMs / 1000} s`,
    seed: String(settings.seed),
  }
}
