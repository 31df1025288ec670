import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { databaseOfKey, type IndexStatus } from '@caskade/engine'
import { waitForIndexBuilds } from '@caskade/engine/internal'
import { bucketLabel, needsStrongMessage } from '../../keyspace/bucket-table.js'
import { percentEncode } from '../../keyspace/percent-bytes.js'
import { restorableSettings } from '../../routing/buckets/settings-rules.js'
import type { NodeClient } from '../client/node-client.js'
import { CliError, exitCode } from '../exit-code.js'
import {
  bucketAt,
  decodeHeader,
  type ExportedBucket,
  type ExportedIndex,
  type ExportHeader,
} from './export-header-format.js'
import { checkResponse, type Failover, transientStatuses } from './failover.js'
import { ProgressFile } from './progress-file.js'
import { fetchBuckets } from './server-info.js'

export interface LayoutOptions {
  readonly failover: Failover
  /** Identifies the node. It is empty in a dry run without a node, which checks nothing. */
  readonly identity: string
  /** The imported file, or `undefined` for a pipe. */
  readonly path: string | undefined
  readonly isDryRun: boolean
  /** Whether the node's store keeps keys in order, which indexes need. */
  readonly isOrdered: boolean
  /** Whether the import closes the database, which then evicts nothing. */
  readonly closesDatabase?: boolean
  warn(message: string): void
}

/** What the destination does with the keys that begin with `prefix`, unless a longer prefix matches. */
interface KeyRules {
  readonly prefix: Buffer
  readonly keepsSiblings: boolean
  /** The bucket, if it is multi-master and so has no collections. */
  readonly multiMaster: ExportedBucket | undefined
  /** Why no key can be imported. */
  readonly difference: string | undefined
  /** Why a key without an expiry cannot be imported. */
  readonly expiryProblem: string | undefined
}

/** The buckets or indexes of an export cannot be imported, so running the same command again would not help. */
export class LayoutError extends CliError {}

const recordsOnly = "To import the records into the node's own buckets, and no indexes, use --records-only"
const refusal = (message: string) => new LayoutError(exitCode.failed, `${message}. ${recordsOnly}`)
const pathOf = (route: string, name: string) => `/api/v1/${route}/${percentEncode(Buffer.from(name))}`

/** Parses a header that is not a line among records. `name` is that of its file. */
export function headerFrom(text: Buffer, name: string, keyPrefix: string): ExportHeader {
  try {
    return decodeHeader(JSON.parse(text.toString()), keyPrefix)
  } catch (error) {
    throw new LayoutError(exitCode.failed, `${name}: ${(error as Error).message}`)
  }
}

/** The settings that decide what a bucket does with a record. Replicas and quorums are the destination's own choice. */
const meaningOf = (bucket: ExportedBucket | undefined) => ({
  kind: bucket?.kind ?? 'strong',
  rule: bucket?.rule,
  siblingsMax: bucket?.siblingsMax,
  ttlSeconds: bucket?.ttlSeconds ?? 0,
})

function differenceAt(prefix: string, own: readonly ExportedBucket[], header: ExportHeader): string | undefined {
  const [here, there] = [bucketAt(own, prefix), bucketAt(header.buckets, prefix)]
  const [a, b] = [meaningOf(here), meaningOf(there)]
  const name = (Object.keys(a) as (keyof typeof a)[]).find((each) => a[each] !== b[each])
  const label = bucketLabel(here ?? { prefix: '' })
  return name && `the node's ${label} has the ${name} ${a[name]}, but in the export these keys have ${b[name]}`
}

/**
 * Gives an import's destination the buckets and indexes of an export, and finds the records that a bucket would not
 * store as they are. As in a restore, the buckets come before the records, and their expiry and the indexes after them.
 */
export class ImportLayout {
  readonly #options: LayoutOptions
  #own: readonly ExportedBucket[]
  #rules: readonly KeyRules[] = []
  #hasProblems = false
  /** The buckets that `create` has yet to write. */
  #missing: ExportedBucket[] = []
  /** The buckets that get their expiry at the end, so that it does not apply to imported records without one. */
  readonly #expiring: ExportedBucket[] = []
  readonly #indexes: ExportedIndex[] = []
  /** Notes the prefixes of `#expiring`, so that a rerun can tell them from buckets that differ. */
  readonly #notes: ProgressFile<string[]>[] = []

  private constructor(options: LayoutOptions, own: readonly ExportedBucket[]) {
    this.#options = options
    this.#own = own
    this.#setRules(undefined)
  }

  static async of(options: LayoutOptions): Promise<ImportLayout> {
    return new ImportLayout(options, options.identity === '' ? [] : await fetchBuckets(options.failover))
  }

  /** Compares a header with the destination, and changes nothing there. Throws if a bucket or an index differs. */
  async plan(header: ExportHeader): Promise<void> {
    const { identity, path, isDryRun } = this.#options
    if (identity === '') return
    const note = new ProgressFile<string[]>(`${path ?? join(tmpdir(), 'caskade-import')}.buckets`, [identity, header])
    const unfinished = note.read() ?? []
    // A bucket that an interrupted run has created may or may not have its expiry yet.
    const isUnfinished = ({ prefix }: ExportedBucket) => unfinished.includes(prefix)
    const own = this.#own.map((bucket) => {
      const exported = header.buckets.find(({ prefix }) => prefix === bucket.prefix)
      return exported && isUnfinished(bucket) ? { ...bucket, ttlSeconds: exported.ttlSeconds ?? 0 } : bucket
    })
    const missing = header.buckets.filter(({ prefix }) => !own.some((each) => each.prefix === prefix))
    const all = [...own, ...missing]
    for (const { prefix } of [header, ...header.buckets]) {
      const difference = differenceAt(prefix, all, header)
      if (difference !== undefined) throw refusal(`${difference}: change or delete that bucket`)
    }
    await this.#planIndexes(header.indexes)
    this.#own = all
    this.#missing = [...own.filter(isUnfinished), ...missing]
    const expiring = this.#missing.filter(({ ttlSeconds }) => ttlSeconds)
    this.#expiring.push(...expiring)
    this.#setRules(header)
    if (isDryRun || expiring.length === 0) return
    note.save(expiring.map(({ prefix }) => prefix))
    note.close()
    this.#notes.push(note)
  }

  async #planIndexes(indexes: readonly ExportedIndex[]): Promise<void> {
    if (indexes.length === 0) return
    if (!this.#options.isOrdered) throw refusal("the export has indexes, but the node's bitcask store cannot hold them")
    const existing = await this.#listIndexes().catch((error: Error) => {
      throw refusal(`the export has indexes, but ${error.message}`)
    })
    for (const index of indexes) {
      const own = existing.find(({ name }) => name === index.name)
      if (own !== undefined && !isDeepStrictEqual([own.prefix, own.paths], [index.prefix, index.paths]))
        throw refusal(`the node's index ${index.name} has another prefix or other paths than in the export: drop it`)
      if (own === undefined) this.#indexes.push(index)
    }
  }

  #setRules(header: ExportHeader | undefined): void {
    const prefixes = new Set(['', ...this.#own.map(({ prefix }) => prefix)])
    this.#rules = [...prefixes]
      .sort((a, b) => b.length - a.length)
      .map((prefix) => {
        const bucket = bucketAt(this.#own, prefix)
        const difference = header && differenceAt(prefix, this.#own, header)
        const addsExpiry = header && bucket?.ttlSeconds && !this.#expiring.some((each) => each.prefix === prefix)
        return {
          prefix: Buffer.from(prefix),
          keepsSiblings: bucket?.rule === 'siblings',
          multiMaster: bucket?.kind === 'multi-master' ? bucket : undefined,
          difference:
            bucket?.maxBytes === undefined || this.#options.closesDatabase
              ? difference && `${difference}. ${recordsOnly}`
              : `the node's ${bucketLabel(bucket)} has a size limit, and could evict keys or parts of a collection ` +
                'during the import: give it --max-bytes 0 first, and set the limit again afterwards',
          expiryProblem: addsExpiry
            ? `the record has no expiry, but the node's ${bucketLabel(bucket)} would give it one. Import with ` +
              '--records-only to accept that, or to avoid it while that bucket has --ttl-seconds 0'
            : undefined,
        }
      })
    this.#hasProblems = this.#rules.some(({ difference, expiryProblem }) => difference ?? expiryProblem)
  }

  /**
   * Returns why the destination would not store a record as it is. `key` includes any database prefix.
   * `type` is `string`, `siblings` or that of a collection.
   */
  problemOf(key: Buffer, expires: boolean, type: string): string | undefined {
    if ((!this.#hasProblems && type === 'string') || this.#options.identity === '' || databaseOfKey(key) !== 0)
      return undefined
    const rules = this.#rules.find(({ prefix }) => prefix.equals(key.subarray(0, prefix.length)))!
    if (type !== 'string' && type !== 'siblings' && rules.multiMaster !== undefined)
      return needsStrongMessage(`a ${type}`, rules.multiMaster)
    if (type === 'siblings' && !rules.keepsSiblings)
      return (
        'the record has siblings, which its bucket would drop: give the key a bucket with "caskade bucket put PREFIX ' +
        '--kind multi-master --rule siblings", or import only the latest value with --no-siblings'
      )
    return rules.difference ?? (expires ? undefined : rules.expiryProblem)
  }

  /** Creates the planned buckets, without their expiry. */
  async create(): Promise<void> {
    const { failover, isDryRun, warn } = this.#options
    const missing = this.#missing.splice(0)
    if (isDryRun || missing.length === 0) return
    const { replicas } = JSON.parse((await failover.read({ path: '/api/v1/cluster/replicas' })).body.toString())
    // Nested buckets come first, or existing strong keys in them would keep the enclosing one from being created.
    for (const { prefix, ...settings } of missing.sort((a, b) => b.prefix.length - a.prefix.length)) {
      const label = bucketLabel({ prefix })
      await this.#createBucket(prefix, { ...restorableSettings(settings, replicas), ttlSeconds: 0 }).catch(
        (error: CliError) => {
          if (error.exitCode !== exitCode.failed) throw error
          throw refusal(`the export's ${label} cannot be created: ${error.message}`)
        },
      )
      if (settings.n! > replicas)
        warn(`the ${label} gets n=${replicas}, the replication factor, instead of ${settings.n}`)
    }
  }

  /** Call when all records are stored. Sets the expiry of the new buckets, and builds the indexes. */
  async finish(): Promise<void> {
    if (this.#options.isDryRun) return
    for (const { prefix, ttlSeconds } of this.#expiring) await this.#put(pathOf('buckets', prefix), { ttlSeconds })
    this.#expiring.length = 0
    for (const { name, ...definition } of this.#indexes) await this.#put(pathOf('indexes', name), definition)
    const isImported = ({ name }: IndexStatus) => this.#indexes.some((each) => each.name === name)
    const list = async () => (this.#indexes.length === 0 ? [] : (await this.#listIndexes()).filter(isImported))
    const stuck = await waitForIndexBuilds({ list } as never, () => sleep(50))
    if (stuck !== undefined)
      throw new CliError(exitCode.failed, `the index ${stuck.name} cannot be built: ${stuck.problem!.message}`)
    for (const note of this.#notes) note.remove()
  }

  /** Call after a failure. Tries to set the expiry of the new buckets, in case the import is never run again. */
  async abandon(): Promise<void> {
    if (this.#options.isDryRun) return
    for (const { prefix, ttlSeconds } of this.#expiring)
      await putJson(this.#options.failover.leaders.fallback, pathOf('buckets', prefix), { ttlSeconds }).catch(() => {})
  }

  async #listIndexes(): Promise<IndexStatus[]> {
    return JSON.parse((await this.#options.failover.read({ path: '/api/v1/indexes' })).body.toString()).indexes
  }

  /** Refuses to move the destination's own keys. Release 0.6.0 makes no plans, and refuses that by itself. */
  async #createBucket(prefix: string, settings: object): Promise<void> {
    const { status, body } = await this.#options.failover.read({
      method: 'POST',
      path: '/api/v1/bucket-plans',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ prefix, settings }),
      accept: [403, 404],
    })
    if (status === 200 && JSON.parse(body.toString()).keys > 0)
      throw new CliError(
        exitCode.failed,
        'the node has keys with its prefix: move them with "caskade bucket put" first',
      )
    await this.#put(pathOf('buckets', prefix), settings)
  }

  #put(path: string, body: object): Promise<void> {
    const { failover } = this.#options
    return failover.retry(() => putJson(failover.leaders.fallback, path, body))
  }
}

async function putJson(client: NodeClient, path: string, body: object): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const request = { method: 'PUT', path, headers, body: JSON.stringify(body), accept: transientStatuses } as const
  checkResponse(client, await client.ask(request))
}
