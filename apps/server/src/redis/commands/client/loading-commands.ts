import { randomBytes } from 'node:crypto'
import type { Protections } from '@caskade/backup/internal'
import type { CatalogLoading } from '@caskade/engine'
import { lazyImport } from '@caskade/engine/internal'
import { beginLoading, discardRestore, endLoading, loadingStatus } from '../../../backup/loading-steps.js'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { asRequestError } from '../../../routing/database/node-env.js'
import type { Reply } from '../../command.js'
import type { Session } from '../../sessions/session.js'
import { tryParseJson } from './dump-commands.js'
import { failureReply } from './failure-reply.js'

const loadSchemas = lazyImport(() => import('../../../backup/loading-schema.js'))
const loadSchemaChecks = lazyImport(() => import('typebox/value'))

async function jsonAt<T>(args: CommandArguments, at: number, name: 'LoadingMark' | 'LoadedProtections'): Promise<T> {
  const value = tryParseJson(Buffer.from(args.view(at)).toString())
  if ((await loadSchemaChecks()).Check((await loadSchemas())[name], value)) return value as T
  throw new RangeError(`the JSON argument of CASKADE.LOADING ${args.text(1).toUpperCase()} is invalid`)
}

async function idAt(args: CommandArguments, at: number): Promise<string> {
  if ((await loadSchemas()).runIdPattern.test(args.text(at))) return args.text(at)
  throw new RangeError('the id of a restore or import must have 12 hexadecimal digits')
}

async function run(session: Session, args: CommandArguments): Promise<Reply> {
  const { node } = session
  if (args.is(1, 'status')) {
    const json = Buffer.from(JSON.stringify(await loadingStatus(node)))
    return (out) => out.bulkBytes(json)
  }
  if (args.is(1, 'join')) session.loadingId = await idAt(args, 2)
  else if (args.is(1, 'begin'))
    await beginLoading(node, await jsonAt<CatalogLoading>(args, 2, 'LoadingMark'), args.text(3))
  else if (args.is(1, 'discard')) await discardRestore(node, randomBytes(6).toString('hex'))
  else {
    const [id, protections] = [await idAt(args, 2), await jsonAt<Protections>(args, 3, 'LoadedProtections')]
    // The restored users may disable this connection's user, which must still get the reply.
    session.changesUsers = true
    await endLoading(node, id, protections).finally(() => (session.changesUsers = false))
    session.loadingId = undefined
  }
  return (out) => out.ok()
}

/** CASKADE.LOADING STATUS | BEGIN mark previous-id | JOIN id | END id protections | DISCARD */
export const loading = (session: Session, args: CommandArguments): Promise<Reply> =>
  run(session, args)
    .catch(asRequestError)
    .catch((error: unknown) => failureReply(session.node, 'caskade.loading', error))
