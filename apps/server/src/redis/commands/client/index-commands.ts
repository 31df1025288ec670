import type { IndexQuery, IndexValue } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { parseIndexValue } from '../../../keyspace/index-values.js'
import type { Reply } from '../../command.js'
import type { Session } from '../../sessions/session.js'
import { failureReply } from './failure-reply.js'
import { checkDatabase, wholeNumber } from './record-arguments.js'
import { writeRecord } from './record-commands.js'

const boundNames = ['gt', 'gte', 'lt', 'lte', 'startsWith'] as const
const limitDefault = 100

const utf8At = (args: CommandArguments, index: number) => args.view(index).toString()

/** CASKADE.INDEX CREATE name prefix path [path …] | DROP name | LIST | CHECK name [cursor] */
export const index = (session: Session, args: CommandArguments): Promise<Reply> =>
  runIndex(session, args).catch((error: unknown) => failureReply(session.node, 'caskade.index', error))

async function runIndex({ node, database, deadline }: Session, args: CommandArguments): Promise<Reply> {
  checkDatabase(database)
  const { indexes } = node.router
  if (args.is(1, 'list') && args.count === 2) {
    const json = Buffer.from(JSON.stringify(await indexes.list()))
    return (out) => out.bulkBytes(json)
  }
  if (args.is(1, 'check') && (args.count === 3 || args.count === 4)) {
    const step = await indexes.check(utf8At(args, 2), args.count === 4 ? args.text(3) : undefined, deadline)
    return (out) => {
      out.array(6)
      out.bulkText(step.cursor ?? '')
      out.integer(step.records)
      out.integer(step.entries)
      for (const keys of [step.missing, step.extra]) {
        out.array(keys.length)
        for (const key of keys) out.bulkBytes(key)
      }
      out.bulkBytes(Buffer.from(JSON.stringify(step.unindexed)))
    }
  }
  let hasChanged: boolean
  if (args.is(1, 'drop') && args.count === 3) hasChanged = await indexes.drop(utf8At(args, 2))
  else if (args.is(1, 'create') && args.count >= 5) {
    const paths = Array.from({ length: args.count - 4 }, (_, i) => utf8At(args, 4 + i))
    hasChanged = await indexes.create(utf8At(args, 2), { prefix: utf8At(args, 3), paths })
  } else
    throw new RangeError(
      'syntax error, CASKADE.INDEX expects CREATE name prefix path [path ...], DROP name, LIST or CHECK name ' +
        '[cursor]',
    )
  return (out) => out.integer(Number(hasChanged))
}

/** CASKADE.QUERY name [EQ json] … [GT|GTE|LT|LTE|STARTSWITH json] … [REV] [LIMIT count] [CURSOR cursor] [EXPLAIN] */
export const query = (session: Session, args: CommandArguments): Promise<Reply> =>
  nextPage(session, args).catch((error: unknown) => failureReply(session.node, 'caskade.query', error))

async function nextPage({ node, database, deadline }: Session, args: CommandArguments): Promise<Reply> {
  checkDatabase(database)
  const { explain, ...query } = queryOf(args)
  if (explain) {
    const hint = await node.router.indexes.explain(utf8At(args, 1), query)
    return (out) => out.bulkBytes(Buffer.from(hint ?? ''))
  }
  const { entries, cursor = '' } = await node.router.indexes.query(utf8At(args, 1), query, deadline)
  return (out) => {
    out.array(1 + entries.length)
    out.bulkText(cursor)
    for (const entry of entries) {
      out.array(2)
      out.bulkBytes(entry.key)
      writeRecord(out, entry, node.time.offsetMs)
    }
  }
}

function queryOf(args: CommandArguments): IndexQuery & { explain?: true } {
  const eq: IndexValue[] = []
  const query: Record<string, unknown> = { eq, limit: limitDefault }
  for (let at = 2; at < args.count; at++) {
    const hasValue = at + 1 < args.count
    const bound = boundNames.find((name) => args.is(at, name.toLowerCase()))
    if (args.is(at, 'rev')) query.reverse = true
    else if (args.is(at, 'explain')) query.explain = true
    else if (hasValue && args.is(at, 'eq')) eq.push(parseIndexValue('EQ', args.view(++at)))
    else if (hasValue && bound !== undefined) query[bound] = parseIndexValue(bound.toUpperCase(), args.view(++at))
    else if (hasValue && args.is(at, 'limit')) query.limit = wholeNumber(args, ++at, 'the limit', 1000)
    else if (hasValue && args.is(at, 'cursor')) query.cursor = args.text(++at)
    else
      throw new RangeError(
        'syntax error, expected CASKADE.QUERY <name> [REV] [EXPLAIN] [EQ | GT | GTE | LT | LTE | STARTSWITH ' +
          '| LIMIT | CURSOR <value>]...',
      )
  }
  return query
}
