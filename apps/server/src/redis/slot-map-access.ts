import { presentMembers, type Topology } from '@caskade/cluster/internal'

/*
 * Decides who gets the slot map on the Redis port.
 *
 * Cluster clients use that port as their seed, and need the map. But some libraries ask every server for it, and switch
 * to cluster mode if they get one. They then reject commands with several keys, and scan only one node. They are
 * recognized by the `lib-name` that they send first, with any suffix that a framework has added.
 */

/** StackExchange.Redis, whose connections NRedisStack renames. Without a map, it also works with several addresses. */
const stackExchange = /^(?:SE\.Redis|NRedisStack)/
/**
 * rueidis and its fork valkey-go, but not cluster clients such as `valkey-py`. With several addresses, they cannot
 * connect without a map, and a node cannot see how many addresses they have.
 */
const rueidis = /^(?:rueidis|valkey(?:-go)?(?![-_]?[a-z]))/i

const forgetAfterMs = 7 * 24 * 3_600_000

export class SlotMapAccess {
  readonly #setting: 'auto' | 'on' | 'off'
  readonly #clock: () => number
  #rueidisSeenAt = Number.NEGATIVE_INFINITY

  /** `setting` is the value of `resp-slot-map`. */
  constructor(setting: 'auto' | 'on' | 'off', clock: () => number) {
    this.#setting = setting
    this.#clock = clock
  }

  /** When `auto` last gave the map to rueidis or valkey-go, if that was within a week. `caskade doctor` reports it. */
  get rueidisSeenAt(): number | undefined {
    return this.#clock() - this.#rueidisSeenAt < forgetAfterMs ? this.#rueidisSeenAt : undefined
  }

  /** Returns whether a client of the Redis port gets the map. */
  grant(libraryName: string, topology: Topology | undefined): boolean {
    if (this.#setting !== 'auto') return this.#setting === 'on'
    if (!rueidis.test(libraryName)) return !stackExchange.test(libraryName)
    const hasSeveralNodes = topology !== undefined && presentMembers(topology).size > 1
    if (hasSeveralNodes) this.#rueidisSeenAt = this.#clock()
    return hasSeveralNodes
  }
}
