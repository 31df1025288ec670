// Formats a hash, list, set, sorted set or stream as export lines. See docs/reference/import-and-export.md#collections.
import type { CollectionType } from '@caskade/engine'
import type { Config } from '../../config/resolve-config.js'
import { keyJson } from '../../http/data/record-json.js'
import type { Argument } from '../../rdb/rdb-format.js'
import type { NodeClient } from '../client/node-client.js'
import { type Output, write } from '../command-context.js'
import { type CollectionSource, type ListKey, PageReader, readList } from './list-snapshot.js'
import { PageSpool } from './page-spool.js'
import { RedisError, type RedisReply } from './redis-connection.js'
import { RedisLink } from './redis-link.js'

/** A hash, list, set, sorted set or stream as a key scan returns it, without its members. */
export interface ListedCollection {
  key: Buffer
  type: CollectionType
  expiresAt?: number | undefined
}

/** Approximate size of the members on one line. A larger member gets a line of its own. */
const lineBytes = 1 << 20

/** Text that occurs in every NDJSON line that describes a collection rather than a plain value. */
export const typeMarker: Buffer = Buffer.from(', "type": "')

type Link = CollectionSource & Pick<RedisLink, 'select'>

/** Parses an NDJSON line from a key scan that describes a collection. Returns `undefined` for any other record. */
export function listedCollection(line: Buffer): ListedCollection | undefined {
  // `typeMarker` cannot match inside a key, whose quotes are escaped. A match after `"value"` is part of a JSON value,
  // so it does not indicate a collection.
  const at = line.indexOf(typeMarker)
  if (at < 0 || line.subarray(0, at).includes(', "value": ')) return undefined
  const { key, type, expiresAt } = JSON.parse(line.toString())
  return { key: typeof key === 'string' ? Buffer.from(key) : Buffer.from(key.base64, 'base64'), type, expiresAt }
}

const json = (bytes: RedisReply) => keyJson(bytes as Buffer)
const listJson = (texts: readonly string[]) => `[${texts.join(', ')}]`
const pairsOf = (flat: RedisReply) =>
  (flat as RedisReply[]).flatMap((each, i, all) => (i % 2 === 0 ? [[each, all[i + 1] as RedisReply] as const] : []))
const fieldsOf = (flat: RedisReply) => Object.fromEntries(pairsOf(flat).map(([name, value]) => [String(name), value]))
const scoreJson = (score: RedisReply) => (String(score).endsWith('inf') ? `"${score}"` : String(score))

/**
 * Content for a collection's export line: the name of a JSON array, a batch of its items as JSON, and optional extra
 * JSON fields.
 */
type Section = [name: 'members' | 'groups' | 'pending', items: string[], more?: string]

/** Whether an error means that the key was deleted or replaced meanwhile. An export is not a snapshot. */
export const isGone = (error: unknown): boolean =>
  error instanceof RedisError && /^(WRONGTYPE|ERR no such key)/.test(error.message)

/** Rethrows an error, unless it means that a consumer group was destroyed meanwhile. */
export function ignoreMissingGroup(error: unknown): undefined {
  if (!(error instanceof RedisError && error.message.startsWith('NOGROUP'))) throw error
}

/**
 * Reads one collection page by page with Redis commands. It has one method per collection type. A page continues after
 * the hash or the id of the previous member, so concurrent writes hide no other member. Only lists have neither.
 */
class CollectionReader {
  readonly #link: Link
  readonly #key: Uint8Array
  readonly #listKey: ListKey
  readonly #pages: PageReader

  constructor(link: Link, key: ListKey) {
    this.#link = link
    this.#key = key.name
    this.#listKey = key
    this.#pages = new PageReader(link)
  }

  async *#scan(command: string, itemsOf: (page: RedisReply[]) => string[]): AsyncGenerator<Section> {
    let cursor = '0'
    do {
      const [next, page] = await this.#pages.read((count) => [command, this.#key, cursor, 'COUNT', `${count}`])
      yield ['members', itemsOf(page as RedisReply[])]
      cursor = String(next)
    } while (cursor !== '0')
  }

  hash = () => this.#scan('HSCAN', (page) => pairsOf(page).map((pair) => listJson(pair.map(json))))
  set = () => this.#scan('SSCAN', (page) => page.map(json))
  zset = () =>
    this.#scan('ZSCAN', (page) => pairsOf(page).map(([name, score]) => listJson([json(name), scoreJson(score)])))

  async *list(): AsyncGenerator<Section> {
    using pages = new PageSpool<Buffer>()
    await readList(this.#link, this.#listKey, pages)
    for (const page of pages) yield ['members', page.map(json)]
  }

  /**
   * Yields the results of `XRANGE` or `XPENDING` page by page. Each request continues after the stream id of the
   * previous page's last item.
   */
  async *#byId(argsOf: (start: string, count: string) => Argument[]): AsyncGenerator<RedisReply[][]> {
    for (let start = '-'; ;) {
      const page = (await this.#pages.read((count) => argsOf(start, `${count}`))) as RedisReply[][]
      yield page
      if (page.length < this.#pages.count) return
      start = `(${page.at(-1)![0]}`
    }
  }

  async *stream(): AsyncGenerator<Section> {
    const [link, key] = [this.#link, this.#key]
    for await (const page of this.#byId((start, count) => ['XRANGE', key, start, '+', 'COUNT', count]))
      yield ['members', page.map(([id, fields]) => listJson([json(id!), listJson((fields as RedisReply[]).map(json))]))]
    const info = fieldsOf(await link.call('XINFO', 'STREAM', key))
    const groups = ((await link.call('XINFO', 'GROUPS', key)) as RedisReply[]).map(fieldsOf)
    const items: string[] = []
    const exported: Buffer[] = []
    for (const { name, 'last-delivered-id': lastId, 'entries-read': read } of groups) {
      const consumers = await link.call('XINFO', 'CONSUMERS', key, name as Buffer).catch(ignoreMissingGroup)
      if (consumers === undefined) continue
      exported.push(name as Buffer)
      const names = listJson((consumers as RedisReply[]).map((each) => json(fieldsOf(each).name!)))
      items.push(listJson([json(name!), json(lastId!), `${read ?? -1}`, names]))
    }
    const ids = `"lastId": "${info['last-generated-id']}", "maxDeletedId": "${info['max-deleted-entry-id']}"`
    yield ['groups', items, `, ${ids}, "entriesAdded": ${info['entries-added']}`]
    for (const name of exported)
      try {
        for await (const page of this.#byId((start, count) => ['XPENDING', key, name, start, '+', count]))
          yield [
            'pending',
            page.map(([id, consumer, idleMs, count]) =>
              listJson([json(name), json(id!), json(consumer!), `${idleMs}`, `${count}`]),
            ),
          ]
      } catch (error) {
        ignoreMissingGroup(error)
      }
  }
}

/**
 * Yields a collection's export lines, each with its line feed. Yields nothing if the key was deleted after the export's
 * key scan returned it.
 */
export async function* collectionLines(link: Link, { key, type, expiresAt }: ListedCollection): AsyncGenerator<Buffer> {
  const reader = new CollectionReader(link, { name: await link.select(key), stored: key })
  const start = `{"key": ${keyJson(key)}, "type": "${type}"`
  const end = `${expiresAt === undefined ? '' : `, "expiresAt": ${expiresAt}`}}\n`
  let more = ''
  try {
    for await (const [name, items, extraJson = ''] of reader[type]())
      for (let from = 0; from < items.length || (from === 0 && extraJson !== ''); more = ', "more": true') {
        let [to, bytes] = [from + 1, items[from]?.length ?? 0]
        for (; to < items.length && bytes + items[to]!.length < lineBytes; to++) bytes += items[to]!.length
        yield Buffer.from(`${start}${more}, "${name}": ${listJson(items.slice(from, to))}${extraJson}${end}`)
        from = to
      }
  } catch (error) {
    if (!isGone(error)) throw error
  }
}

/** Prints a collection in export format, for `caskade get`. */
export async function printCollection(
  config: Config,
  http: NodeClient,
  collection: ListedCollection,
  out: Output,
): Promise<void> {
  using link = new RedisLink(config, http)
  for await (const line of collectionLines(link, collection)) await write(out, line)
}
