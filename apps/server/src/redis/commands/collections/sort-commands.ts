import { type CollectionType, collectionTypeOf, Fields, Members, noPage, SortedMembers } from '@caskade/engine'
import { databaseAdvice, needsStrongError } from '../../../keyspace/bucket-table.js'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { multiMasterBucketOf } from '../../../keyspace/key-view.js'
import { keyProblem } from '../../../keyspace/keys.js'
import { noAclChecks, readsAllKeys } from '../../acl-checks.js'
import { lookup } from '../../command-replies.js'
import { integerAt, readDouble, syntaxError } from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import type { CollectionSpec } from './specs.js'

interface SortOptions {
  isReverse: boolean
  isAlpha: boolean
  offset: number
  limit: number
  storeAt?: number
  /** The BY pattern, decoded as latin1 like the GET patterns in `gets`. */
  by?: string
  readonly gets: string[]
}

function sortOptions(args: CommandArguments): SortOptions {
  const options: SortOptions = { isReverse: false, isAlpha: false, offset: 0, limit: -1, gets: [] }
  for (let i = 2; i < args.count; i++) {
    const has = (word: string, values = 1) => i + values < args.count && args.is(i, word)
    if (has('asc', 0) || has('desc', 0)) options.isReverse = args.is(i, 'desc')
    else if (has('alpha', 0)) options.isAlpha = true
    else if (has('limit', 2))
      Object.assign(options, { offset: Math.max(0, integerAt(args, ++i)), limit: integerAt(args, ++i) })
    else if (has('store') && args.is(0, 'sort')) options.storeAt = ++i
    else if (has('by')) options.by = args.text(++i)
    else if (has('get')) options.gets.push(args.text(++i))
    else throw syntaxError()
  }
  return options
}

/**
 * Parses SORT's options to find out which keys it uses. Returns `undefined` instead of throwing if they are invalid,
 * because such a SORT fails without using any key besides its first.
 */
function validOptions(args: CommandArguments): SortOptions | undefined {
  try {
    return sortOptions(args)
  } catch {
    return undefined
  }
}

/** Looks up the string or hash field that a pattern such as `weight_*` or `user_*->name` selects for `element`. */
function valueFor(call: CollectionCall, pattern: string, element: Buffer): Buffer | undefined {
  if (pattern === '#') return element
  const [, before, after, field] = /^(.*?)\*(.*?)(?:->(.+))?$/s.exec(pattern) ?? []
  if (before === undefined) return undefined
  const key = Buffer.from(before + element.toString('latin1') + after, 'latin1')
  call.onPage()
  if (keyProblem(0, key, 0, key.length) !== undefined) return undefined
  const bucket = multiMasterBucketOf(call.heads, key)
  if (bucket !== undefined) throw needsStrongError('A pattern of SORT', bucket, databaseAdvice)
  const record = call.heads.borrow(key, 0, key.length)
  if (record === undefined || collectionTypeOf(record.tag) !== (field === undefined ? undefined : 'hash'))
    return undefined
  if (field === undefined) return Buffer.from(record.bytes.subarray(record.valueStart, record.valueEnd))
  const value = new Fields(call.openRecord(key, 'hash', record)).get(Buffer.from(field, 'latin1'))
  call.closeLast()
  return value
}

function elementsOf(call: CollectionCall): { type: CollectionType; elements: Buffer[] } {
  const record = lookup(call.context, call.args, 1)
  const found = record && collectionTypeOf(record.tag)
  const type = found === 'set' || found === 'zset' ? found : 'list'
  const collection = call.openRecord(call.args.view(1), type, record)
  const tree = collection.trees[0]!
  call.expectMembers(tree.count)
  if (type === 'list') return { type, elements: Array.from(tree.fromRank(0), ({ value }) => value) }
  if (type === 'set') return { type, elements: Array.from(new Members(tree).entries(), ({ key }) => key) }
  return { type, elements: Array.from(new SortedMembers(collection).range(0, tree.count), ({ member }) => member) }
}

function sorted(
  call: CollectionCall,
  elements: readonly Buffer[],
  by: string,
  isAlpha: boolean,
  sign: number,
): Buffer[] {
  const weighted = elements.map((element) => {
    const value = valueFor(call, by, element)
    const score = isAlpha || !value?.length ? 0 : readDouble(value.toString('latin1').trimStart())
    if (Number.isNaN(score)) throw new RangeError("One or more scores can't be converted into double")
    // Convert to strings, which compare much faster than buffers.
    return { element, text: (isAlpha ? value : element)?.toString('latin1'), score }
  })
  type Weighted = (typeof weighted)[number]
  const order = (a: Weighted, b: Weighted) => {
    if (a.score !== b.score) return a.score < b.score ? -1 : 1
    if (a.text === undefined || b.text === undefined) return Number(a.text !== undefined) - Number(b.text !== undefined)
    return a.text < b.text ? -1 : Number(a.text !== b.text)
  }
  return weighted.sort((a, b) => sign * order(a, b)).map(({ element }) => element)
}

function sort(call: CollectionCall): void {
  const { args, out } = call
  const { isReverse, isAlpha, offset, limit, storeAt, by, gets } = sortOptions(args)
  const { type, elements } = elementsOf(call)
  const keepsOrder = by?.includes('*') === false
  // A BY pattern without `*` keeps the stored order. A set has no order, so it is sorted by bytes instead.
  const all =
    !keepsOrder || type === 'set'
      ? sorted(call, elements, keepsOrder ? '#' : (by ?? '#'), isAlpha || keepsOrder, isReverse ? -1 : 1)
      : isReverse
        ? elements.reverse()
        : elements
  const chosen = all.slice(offset, limit < 0 ? undefined : offset + limit)
  const values =
    gets.length === 0 ? chosen : chosen.flatMap((element) => gets.map((pattern) => valueFor(call, pattern, element)))
  if (storeAt !== undefined) {
    const size = call.replace(storeAt, 'list', 'sortstore', ({ trees: [tree] }) => {
      for (const value of values) tree!.insertAt(tree!.count, noPage, value ?? noPage)
    })
    out.integer(size)
    return
  }
  out.array(values.length)
  for (const value of values) {
    if (value === undefined) out.null()
    else out.bulkBytes(value)
  }
}

function usesOtherKeys(args: CommandArguments): boolean {
  const { by = '', gets = [] } = validOptions(args) ?? {}
  return [by, ...gets].some((pattern) => pattern.includes('*'))
}

const sortSpec = {
  arity: -2,
  categories: '@set @sortedset @list @dangerous',
  complexity: 'O(N log N) where N is the size of the collection.',
  differs: '`ALPHA` compares bytes, regardless of locale',
  findKeys: (args: CommandArguments) => [1, validOptions(args)?.storeAt ?? []].flat(),
  usesOtherKeys,
  aclChecks: (args: CommandArguments) => (usesOtherKeys(args) ? readsAllKeys() : noAclChecks),
  call: sort,
}

export const sortCommands: readonly CollectionSpec[] = [
  {
    ...sortSpec,
    name: 'sort',
    flags: 'write denyoom movablekeys',
    keyFlags: ['RO access', 'OW update'],
    since: '1.0.0',
    summary: 'Sort the members of a list, a set or a sorted set',
  },
  {
    ...sortSpec,
    name: 'sort_ro',
    flags: 'readonly movablekeys',
    keyFlags: ['RO access'],
    since: '7.0.0',
    summary: 'Do what SORT does, without STORE',
  },
]
