import { keyJson } from '../../http/data/record-json.js'
import type { Argument } from '../../rdb/rdb-format.js'
import type { HttpRequest, HttpResponse } from '../client/node-client.js'
import { CliError, exitCode } from '../exit-code.js'
import { printable } from '../output/terminal-text.js'
import type { PageSpool } from './page-spool.js'
import { RedisError, type RedisReply } from './redis-connection.js'

/** The two ports of the node from which a collection is exported. */
export interface CollectionSource {
  call(...args: Argument[]): Promise<RedisReply>
  ask(request: HttpRequest): Promise<HttpResponse>
}

const pageMembersMax = 1000
/** A list that is read in pages is checked for changes after this many, and after the last. */
const pagesPerCheck = 16
/** Bounds the memory for the elements of one reply, whose bytes the node limits. */
const replyMembersMax = 5_000_000

/** Whether the node has refused a read, as it does if the reply would be too large. */
const isTooLarge = (error: unknown): boolean =>
  error instanceof RedisError && /^ERR (?!no such key)/.test(error.message)

/** Asks for one page of members at a time, and for fewer of them if the reply would be too large. */
export class PageReader {
  count: number = pageMembersMax
  readonly #source: Pick<CollectionSource, 'call'>

  constructor(source: Pick<CollectionSource, 'call'>) {
    this.#source = source
  }

  async read(argsOf: (count: number) => Argument[]): Promise<RedisReply[]> {
    for (;;)
      try {
        return (await this.#source.call(...argsOf(this.count))) as RedisReply[]
      } catch (error) {
        if (!isTooLarge(error) || this.count === 1) throw error
        this.count = Math.ceil(this.count / 10)
      }
  }
}

async function versionOf(source: CollectionSource, storedKey: Uint8Array): Promise<number | undefined> {
  const headers = { 'content-type': 'application/json' }
  const body = `{"keys": [${keyJson(storedKey)}]}`
  const response = await source.ask({ method: 'POST', path: '/api/v1/kv/batch', headers, body })
  return JSON.parse(response.body.toString()).items[0].version
}

/** Reads a list in pages. Returns whether they all belong to one version of it. */
async function readUnchanged(source: CollectionSource, key: ListKey, pages: PageSpool<Buffer>): Promise<boolean> {
  const reader = new PageReader(source)
  const next = async () =>
    (await reader.read((count) => ['LRANGE', key.name, `${pages.count}`, `${pages.count + count - 1}`])) as Buffer[]
  // Most lists fit in one page, which is read atomically.
  const first = await next()
  if (first.length < reader.count) {
    pages.add(first)
    return true
  }
  const version = await versionOf(source, key.stored)
  for (;;) {
    const page = await next()
    pages.add(page)
    const isLast = page.length < reader.count
    if ((isLast || pages.pageCount % pagesPerCheck === 0) && (await versionOf(source, key.stored)) !== version)
      return false
    if (isLast) return version !== undefined
  }
}

export interface ListKey {
  /** The key in the selected Redis database. */
  readonly name: Uint8Array
  /** The key with the prefix of that database. */
  readonly stored: Uint8Array
}

/**
 * Reads a state that a list really had. Pages are cheapest for both sides, but their positions shift when the list
 * changes. Such a list is read again with one command, which is atomic.
 */
export async function readList(source: CollectionSource, key: ListKey, pages: PageSpool<Buffer>): Promise<void> {
  if (await readUnchanged(source, key, pages)) return
  pages.clear()
  const tooLarge = new CliError(
    exitCode.failed,
    `the list ${printable(keyJson(key.name))} has changed while it was read, and is too large for one reply: ` +
      'stop its writers, and run the command again',
  )
  if (((await source.call('LLEN', key.name)) as number) > replyMembersMax) throw tooLarge
  const all = (await source.call('LRANGE', key.name, '0', '-1').catch((error: unknown) => {
    throw isTooLarge(error) ? tooLarge : error
  })) as Buffer[]
  for (let at = 0; at < all.length; at += pageMembersMax) pages.add(all.slice(at, at + pageMembersMax))
}
