import { databaseCount, type EvictionSettings } from '@caskade/engine'
import { evictionPolicies, readMemorySize } from '@caskade/engine/internal'
import { formatEventClasses, invalidClasses, readEventClasses } from '../../config/event-classes.js'
import type { KeyspaceNotifications } from '../pubsub/keyspace/keyspace-notifications.js'
import type { RespLimits } from '../resp-limits.js'
import type { LatencyEvents } from '../statistics/latency-events.js'
import type { SlowLog } from '../statistics/slow-log.js'
import type { AccessLog } from '../users/access-log.js'

/** A parameter of CONFIG GET. It is immutable unless it has `set`. */
interface Parameter {
  name: string
  get: () => string
  /** Whether CONFIG SET accepts the current value of this otherwise immutable parameter. */
  acceptsCurrentValue?: boolean
  set?: NumberSetter | Setter
}

/** Parses a new value. Returns a function that applies it, eviction settings to persist, or an error message. */
type Setter = (text: string) => (() => void) | Partial<EvictionSettings> | string

export interface ConfigChange {
  /** Eviction settings to persist before calling `apply`. Persisting may fail. */
  readonly eviction: Partial<EvictionSettings> | undefined
  /** Applies the changes to all parameters other than the eviction settings. */
  apply(): void
}

interface NumberSetter {
  min: number
  max: number | bigint
  apply: (value: number) => void
}

function setNumber({ min, max, apply }: NumberSetter, text: string): ReturnType<Setter> {
  const value = /^-?[0-9]+$/.test(text) ? Number(text) : readMemorySize(text)
  if (Number.isNaN(value)) return "argument couldn't be parsed into an integer"
  return value < min || value > max ? `argument must be between ${min} and ${max} inclusive` : () => apply(value)
}

const int64Max = 2n ** 63n - 1n

/**
 * Redis's thresholds between collection encodings. They can be set but have no effect, because Caskade has only one
 * encoding.
 */
const encodingLimits = {
  'hash-max-listpack-entries': 128,
  'hash-max-ziplist-entries': 128,
  'hash-max-listpack-value': 64,
  'hash-max-ziplist-value': 64,
  'list-max-listpack-size': -2,
  'list-max-ziplist-size': -2,
  'list-compress-depth': 0,
  'set-max-intset-entries': 512,
  'zset-max-listpack-entries': 128,
  'zset-max-ziplist-entries': 128,
  'zset-max-listpack-value': 64,
  'zset-max-ziplist-value': 64,
  'stream-node-max-bytes': 4096,
  'stream-node-max-entries': 100,
}

function ignoredParameter(name: string, first: number): Parameter {
  let value = first
  const apply = (next: number) => {
    value = next
  }
  return { name, get: () => String(value), set: { min: -5, max: int64Max, apply } }
}

/**
 * The parameters of CONFIG GET and CONFIG SET: those that Redis clients and tools query, and those that map to
 * Caskade's limits and settings.
 */
export class ConfigParameters {
  /**
   * The error reply for clients while the node must not serve data, otherwise `undefined`. Commands that only describe
   * the node or set up a connection still run.
   */
  refusal: string | undefined
  readonly #parameters: readonly Parameter[]

  constructor(
    limits: RespLimits,
    slowLog: SlowLog,
    latency: LatencyEvents,
    valueBytesMax: number,
    address: () => { host: string; port: number },
    directory: string,
    notifications: KeyspaceNotifications,
    accessLog: AccessLog,
    eviction: { readonly settings: EvictionSettings },
  ) {
    const fixed = (name: string, value: string): Parameter => ({ name, get: () => value })
    const kept = (name: string, value: string): Parameter => ({ ...fixed(name, value), acceptsCurrentValue: true })
    const limit = (name: string, key: keyof RespLimits, unit: number, min: number): Parameter => ({
      name,
      get: () => String(Math.round(limits[key] / unit)),
      set: {
        min,
        max: 2 ** 31 - 1,
        apply: (value) => {
          limits[key] = value * unit
        },
      },
    })
    this.#parameters = [
      // Reported as `yes`, because every write goes to the write-ahead log immediately.
      kept('appendonly', 'yes'),
      kept('save', ''),
      fixed('databases', String(databaseCount)),
      fixed('cluster-enabled', 'no'),
      {
        name: 'maxmemory',
        get: () => String(eviction.settings.maxmemory),
        set: (text) => {
          const maxmemory = readMemorySize(text)
          return Number.isSafeInteger(maxmemory) ? { maxmemory } : 'argument must be a memory value'
        },
      },
      {
        name: 'maxmemory-policy',
        get: () => eviction.settings.policy,
        set: (text) => {
          const policy = evictionPolicies.find((name) => name === text.toLowerCase())
          return policy ? { policy } : `argument(s) must be one of the following: ${evictionPolicies.join(', ')}`
        },
      },
      fixed('io-threads', '1'),
      ...Object.entries(encodingLimits).map(([name, value]) => ignoredParameter(name, value)),
      fixed('proto-max-bulk-len', String(valueBytesMax)),
      fixed('dir', directory),
      { name: 'port', get: () => String(address().port) },
      { name: 'bind', get: () => address().host },
      limit('maxclients', 'clientsMax', 1, 1),
      limit('timeout', 'idleTimeoutMs', 1000, 0),
      limit('tcp-keepalive', 'keepAliveMs', 1000, 0),
      limit('client-query-buffer-limit', 'queryBytesMax', 1, 1024 * 1024),
      limit('busy-reply-threshold', 'scriptAttemptMs', 1, 1),
      limit('lua-time-limit', 'scriptAttemptMs', 1, 1),
      limit('script-timeout-ms', 'scriptTimeoutMs', 1, 1),
      limit('tracking-table-max-keys', 'trackedKeysMax', 1, 0),
      limit('maxmemory-clients', 'clientsBytesMax', 1, 1024 * 1024),
      {
        name: 'client-output-buffer-limit',
        get: () =>
          `normal ${limits.outputBytesMax} ${limits.outputBytesSoft} ${Math.round(limits.slowReaderMs / 1000)} ` +
          `pubsub ${limits.subscriberBytesMax} 0 0`,
      },
      {
        name: 'notify-keyspace-events',
        get: () => formatEventClasses(notifications.setting.classes),
        set: (text) => {
          const classes = readEventClasses(text)
          return classes === undefined ? invalidClasses : () => notifications.set(classes)
        },
      },
      {
        name: 'slowlog-log-slower-than',
        get: () => String(slowLog.threshold),
        set: {
          min: -1,
          max: int64Max,
          apply: (value) => {
            slowLog.threshold = value
          },
        },
      },
      {
        name: 'slowlog-max-len',
        get: () => String(slowLog.entriesMax),
        set: {
          min: 0,
          // Cap the number of slow log entries, because each entry may need several kilobytes.
          max: 10_000,
          apply: (value) => {
            slowLog.entriesMax = value
            slowLog.trim()
          },
        },
      },
      {
        name: 'acllog-max-len',
        get: () => String(accessLog.entriesMax),
        set: {
          min: 0,
          max: 10_000,
          apply: (value) => {
            accessLog.entriesMax = value
          },
        },
      },
      {
        name: 'latency-monitor-threshold',
        get: () => String(latency.threshold),
        set: {
          min: 0,
          max: int64Max,
          apply: (value) => {
            latency.threshold = value
          },
        },
      },
    ]
  }

  list(matches: (name: string) => boolean): [string, string][] {
    return this.#parameters.filter(({ name }) => matches(name)).map(({ name, get }) => [name, get()])
  }

  /** Validates the pairs of a CONFIG SET without applying them. Returns the change, or an error message. */
  prepare(pairs: readonly (readonly [name: string, value: string])[]): ConfigChange | string {
    let eviction: ConfigChange['eviction']
    const changes: (() => void)[] = []
    const seen = new Set<string>()
    for (const [given, text] of pairs) {
      const parameter = this.#parameters.find(({ name }) => name === given.toLowerCase())
      if (parameter === undefined) return `Unknown option or number of arguments for CONFIG SET - '${given}'`
      const refusal = (reason: string) => `CONFIG SET failed (possibly related to argument '${given}') - ${reason}`
      const { set } = parameter
      if (parameter.acceptsCurrentValue && text === parameter.get()) continue
      if (set === undefined) return refusal("can't set immutable config")
      if (seen.has(parameter.name)) return refusal('duplicate parameter')
      seen.add(parameter.name)
      const change = typeof set === 'function' ? set(text) : setNumber(set, text)
      if (typeof change === 'string') return refusal(change)
      if (typeof change === 'function') changes.push(change)
      else eviction = { ...eviction, ...change }
    }
    return {
      eviction,
      apply() {
        for (const change of changes) change()
      },
    }
  }
}
