import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { connect } from '@caskade/client'
import { type Catalog, isOfCollection, valueTag } from '@caskade/engine'
import { type CopiedPart, type CopyMethod, copyRules, indexDefinitionsIn } from '@caskade/engine/internal'
import { type Node, type NodeConfig, startNode } from '@caskade/server'
import { caskadePath } from '@caskade/server/processes'
import { recordsOfServer } from '../support/stored-records.js'
import { type Contents, contentsOf, Disagreement, expectSame, modelOf, shown } from './contents.js'
import { compareIndexes } from './index-checks.js'
import { call } from './server-requests.js'
import { until } from './until.js'

/** `undefined`: the database does not have that part. */
type Parts = Record<CopiedPart, unknown>

/** A cluster with users needs one. */
export const clusterSecret: NodeConfig['clusterSecret'] = {
  secrets: ['a secret that only the nodes know'],
  tls: 'required',
}

const partNames: Record<CopiedPart, string> = {
  id: 'id',
  indexes: 'index',
  history: 'history',
  users: 'users',
  eviction: 'eviction',
  buckets: 'bucket',
}
const urlOf = ({ http }: Node): string[] => ['--url', `http://127.0.0.1:${http.port}`]
const clientOf = ({ resp }: Node) => connect(`caskade://127.0.0.1:${resp.port}`, {}, call)

/** In this process, which has the clock of the test. */
export async function caskade(...args: string[]): Promise<{ out: string; err: string }> {
  const { main } = await import(new URL('../cli/main.js', pathToFileURL(caskadePath)).href)
  const streams = { out: new PassThrough(), err: new PassThrough(), input: Readable.from([]) }
  const written = Promise.all([text(streams.out), text(streams.err)])
  const code = await main(args, streams, {})
  streams.out.end()
  streams.err.end()
  const [out, err] = await written
  if (code !== 0) throw new Error(`caskade ${args.join(' ')}: ${err}`)
  return { out, err }
}

async function ask(node: Node, ...words: string[]): Promise<unknown> {
  await using client = await clientOf(node)
  return await client.rawCommand(words, call)
}

const addUser = (node: Node) => ask(node, 'ACL', 'SETUSER', 'reader', 'on', '>password-of-a-test', '~record:*', '+get')
const addLimit = (node: Node) => ask(node, 'CONFIG', 'SET', 'maxmemory', '1gb', 'maxmemory-policy', 'allkeys-lru')
const addBucket = (node: Node) => ask(node, 'CASKADE.BACKUP', 'BUCKET', 'unused:', '{"kind":"strong","ttlSeconds":60}')

async function partsOf(node: Node): Promise<Parts> {
  const settings = String(await ask(node, 'CASKADE.BACKUP', 'SETTINGS'))
  const { catalog, buckets } = JSON.parse(settings) as { catalog?: Catalog; buckets: unknown[] }
  const users = ((await ask(node, 'ACL', 'LIST')) as Buffer[]).map(String)
  const some = (list: unknown[]) => (list.length === 0 ? undefined : list)
  return {
    id: catalog?.id,
    indexes: some(indexDefinitionsIn(catalog)),
    history: catalog?.history && [catalog.history.keepMs, catalog.history.bytesMax],
    users: some(users.filter((line) => !line.startsWith('user default '))),
    eviction: catalog?.eviction,
    buckets: some(buckets),
  }
}

/** What a way keeps of the records. A file has no pages, and that of Redis has one type of strings. */
function comparable(method: CopyMethod, contents: Contents, isRdb: boolean): ReadonlyMap<string, object> {
  if (method === 'targetToServer')
    return new Map([...contents].map(([key, record]) => [key, { ...record, version: 0 }]))
  if (method !== 'export') return contents
  const typeOf = (tag: number) => (tag === valueTag.raw || (isRdb && !isOfCollection(tag)) ? valueTag.text : tag)
  return new Map(
    [...modelOf(contents)].map(([key, { tag, content }]) => [
      key,
      [typeOf(tag), content, contents.get(key)!.expiresAt],
    ]),
  )
}

/** Copies a database that gets no more writes, and compares each copy with the records and with `copyRules`. */
export class Copies {
  readonly ways = new Set<CopyMethod>()
  readonly #directory: string
  readonly #contents: Contents
  #paths = 0

  constructor(directory: string, contents: Contents) {
    this.#directory = directory
    this.#contents = contents
  }

  async ofCluster(node: Node): Promise<void> {
    await addUser(node)
    await addLimit(node)
    await addBucket(node)
    await this.#backUp('cluster', await partsOf(node), urlOf(node))
  }

  /** Each way comes once while the database has all parts that it can have there. */
  async ofDirectory(data: string): Promise<void> {
    const standalone = await this.#withNode(data, async (node) =>
      Promise.all([addUser(node), addLimit(node)]).then(() => partsOf(node)),
    )
    await this.#backUp('checkpoint', standalone, ['--data-dir', data])
    await this.#encrypt(await this.#convert('toLsm', standalone, data))
    const member = await this.#withNode(data, async (node) => {
      // A bucket makes the node a cluster.
      await addBucket(node)
      const parts = await partsOf(node)
      await this.#compare('inPlace', { ...standalone, buckets: parts.buckets }, node)
      await this.#backUp('checkpoint', parts, urlOf(node))
      await this.#throughTarget(parts, node)
      await this.#throughFiles(parts, node)
      return parts
    })
    await this.#backUp('stoppedMember', member, ['--data-dir', data])
    await this.#convert('toLsm', member, data)
    await this.#convert('toBitcask', member, data)
  }

  async #backUp(method: CopyMethod, original: Parts, source: string[]): Promise<void> {
    const copy = this.#newPath()
    const { out, err } = await caskade('backup', ...source, '-o', 'json')
    await caskade('restore', JSON.parse(out).path, '--data-dir', copy)
    await this.#withNode(copy, (node) => this.#compare(method, original, node, err))
  }

  async #convert(method: 'toLsm' | 'toBitcask', original: Parts, data: string): Promise<string> {
    const [copy, store] = [this.#newPath(), method === 'toLsm' ? 'lsm' : 'bitcask'] as const
    const { err } = await caskade(
      'convert',
      data,
      copy,
      '--store',
      store,
      ...(store === 'lsm' ? [] : ['--records-only']),
    )
    await this.#withNode(copy, (node) => this.#compare(method, original, node, err), { store })
    return copy
  }

  async #encrypt(data: string): Promise<void> {
    const original = await this.#withNode(data, partsOf)
    const [keyFile, key] = [this.#newPath(), (await caskade('key', 'new')).out.trim()]
    writeFileSync(keyFile, key, { mode: 0o600 })
    await caskade('key', 'rewrite', data, '--encryption-key-file', keyFile)
    await this.#withNode(data, (node) => this.#compare('inPlace', original, node), { encryption: { keys: [key] } })
  }

  async #throughTarget(original: Parts, source: Node): Promise<void> {
    const [target, copy] = [this.#newPath(), this.#newPath()]
    await caskade('backup', 'run', target, '--once', '--no-encryption', ...urlOf(source))
    const { err } = await caskade('restore', target, '--data-dir', copy)
    await this.#withNode(copy, (node) => this.#compare('targetToDirectory', original, node, err))
    await this.#withNode(this.#newPath(), async (node) =>
      this.#compare('targetToServer', original, node, (await caskade('restore', target, ...urlOf(node))).err),
    )
  }

  async #throughFiles(original: Parts, source: Node): Promise<void> {
    const fitsCsv = [...this.#contents].every(([key, { tag }]) => !isOfCollection(tag) && !key.startsWith('\0'))
    for (const format of ['ndjson', 'rdb', ...(fitsCsv ? ['csv'] : [])]) {
      const file = `${this.#newPath()}.${format}`
      const { err } = await caskade('export', file, ...urlOf(source))
      const refusal = await caskade('import', file, ...urlOf(source)).then(() => '', String)
      if (!refusal.includes('eviction is on')) throw new Disagreement('an import into a cache is not refused')
      await this.#withNode(this.#newPath(), async (node) => {
        await caskade('import', file, ...urlOf(node))
        await this.#compare('export', original, node, err, format === 'rdb')
      })
    }
  }

  async #compare(method: CopyMethod, original: Parts, copy: Node, warnings = '', isRdb = false): Promise<void> {
    const parts = await partsOf(copy)
    for (const part of Object.keys(parts) as CopiedPart[]) {
      const fate = copyRules[method][part]
      const isSame = isDeepStrictEqual(parts[part], original[part])
      const isNamed = new RegExp(`\\b${partNames[part]}\\b.* left out`).test(warnings)
      // A copy leaves these out only with --records-only.
      const isChosen = part === 'indexes' || part === 'buckets'
      const isRight =
        fate === 'left out'
          ? parts[part] === undefined && isNamed === (original[part] !== undefined && !isChosen)
          : isSame !== (part === 'id' && fate === 'renewed') && !isNamed
      if (!isRight)
        throw new Disagreement(
          `the copy ${method} has ${shown(parts[part])} as its ${part}, which is not ${shown(original[part])} ${fate}. It said ${shown(warnings)}`,
        )
    }
    await using client = await clientOf(copy)
    const contents = contentsOf(await recordsOfServer(client))
    expectSame(
      `the copy ${method} differs from the records`,
      comparable(method, contents, isRdb),
      comparable(method, this.#contents, isRdb),
    )
    if (parts.indexes !== undefined) {
      const indexes = client.indexes(call)
      await until('the indexes of a copy are ready', async () => (await indexes.list()).every(({ isReady }) => isReady))
      await compareIndexes(`the copy ${method}`, indexes, contents)
    }
    this.ways.add(method)
  }

  #newPath(): string {
    return join(this.#directory, `copy-${++this.#paths}`)
  }

  async #withNode<T>(dataDir: string, use: (node: Node) => Promise<T>, config: Partial<NodeConfig> = {}): Promise<T> {
    const small = { partitions: 2, memtableBytes: 1 << 20, requestTimeoutMs: 30_000 }
    const node = await startNode({ dataDir, respPort: 0, httpPort: 0, peerPort: 0, clusterSecret, ...small, ...config })
    return use(node).finally(() => node.close())
  }
}
