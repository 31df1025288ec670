import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Reply } from '../command.js'
import type { KeylessContext } from '../command-context.js'
import { helpReply, integerArgument, syntaxError } from '../command-replies.js'
import { wrongArity } from '../error-replies.js'
import { readInteger } from '../integer-text.js'
import { redisVersion } from '../redis-version.js'
import type { ReplyWriter } from '../reply-writer.js'
import { clientLine, typeOf } from '../sessions/client-line.js'
import type { Session } from '../sessions/session.js'
import type { CommandSpec } from './command-spec.js'
import { databaseArgument } from './keyspace/database-argument.js'
import { logIn } from './login.js'
import { trackingHelp, trackingSubcommands } from './tracking-commands.js'

const badName = 'Client names cannot contain spaces, newlines or special characters.'

function ping(session: Session, args: CommandArguments, out: ReplyWriter): void {
  if (args.count > 2) out.error(wrongArity('ping'))
  else if (session.isSubscribed && session.protocol === 2) {
    out.array(2)
    out.bulkText('pong')
    out.bulkText(args.count === 2 ? args.text(1) : '')
  } else if (args.count === 2) out.bulk(args.bytes, args.start(1), args.end(1))
  else out.simple('PONG')
}

function select(session: KeylessContext, args: CommandArguments, out: ReplyWriter): void {
  const database = databaseArgument(args, 1, out)
  if (database === undefined) return
  session.database = database
  if (database !== 0) session.node.databaseUses++
  out.ok()
}

const ok: Reply = (out) => out.ok()

function auth(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  if (args.count > 3) return void out.error(syntaxError)
  if (args.count === 3) return logIn(session, args.text(1), args, 2, out, ok)
  if (session.node.users.hasPassword) return logIn(session, 'default', args, 1, out, ok)
  return void out.error(
    'ERR AUTH <password> called without any password configured for the default user. ' +
      'Are you sure your configuration is correct?',
  )
}

/** Checks that a name has only printable ASCII and no spaces, because names appear in the lines of CLIENT LIST. */
const printable = (text: string) => /^[!-~]*$/.test(text)

function hello(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  let version: number = session.protocol
  if (args.count >= 2) {
    version = integerArgument(args, 1, out, 'ERR Protocol version is not an integer or out of range')
    if (Number.isNaN(version)) return undefined
    if (version < 2 || version > 3) return void out.error('NOPROTO unsupported protocol version')
    if (version === 2 && session.tracking !== undefined)
      return void out.error('ERR cannot switch to RESP2 while client tracking is on: send CLIENT TRACKING OFF first')
  }
  let userAt: number | undefined
  let name: string | undefined
  for (let i = 2; i < args.count; i++) {
    const more = args.count - 1 - i
    if (args.is(i, 'auth') && more >= 2) {
      userAt = i + 1
      i += 2
    } else if (args.is(i, 'setname') && more >= 1) {
      name = args.text(++i)
      if (!printable(name)) return void out.error(`ERR ${badName}`)
    } else {
      return void out.error(`ERR Syntax error in HELLO option '${args.printable(i)}'`)
    }
  }
  const greet: Reply = (writer) => greeting(session, version, name, writer)
  return userAt === undefined ? void greet(out) : logIn(session, args.text(userAt), args, userAt + 1, out, greet)
}

function greeting(session: Session, version: number, name: string | undefined, out: ReplyWriter): void {
  if (!session.authenticated) {
    out.error(
      'NOAUTH HELLO must be called with the client already authenticated, otherwise the ' +
        'HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version ' +
        'at the same time',
    )
    return
  }
  session.name = name ?? session.name
  session.protocol = out.protocol = version === 3 ? 3 : 2
  out.map(7)
  out.bulkText('server')
  out.bulkText('redis')
  out.bulkText('version')
  out.bulkText(redisVersion)
  out.bulkText('proto')
  out.integer(version)
  out.bulkText('id')
  out.integer(session.id)
  out.bulkText('mode')
  out.bulkText(session.isClusterClient ? 'cluster' : 'standalone')
  out.bulkText('role')
  out.bulkText('master')
  out.bulkText('modules')
  out.array(0)
}

function clientSetname(session: Session, args: CommandArguments, out: ReplyWriter): void {
  if (!printable(args.text(2))) {
    out.error(`ERR ${badName}`)
    return
  }
  session.name = args.text(2)
  out.ok()
}

function clientGetname(session: Session, _: CommandArguments, out: ReplyWriter): void {
  if (session.name === '') out.null()
  else out.bulkText(session.name)
}

function clientSetinfo(session: Session, args: CommandArguments, out: ReplyWriter): void {
  const value = args.text(3)
  if (!args.is(2, 'lib-name') && !args.is(2, 'lib-ver')) {
    out.error(`ERR Unrecognized option '${args.printable(2)}'`)
  } else if (!printable(value)) {
    out.error(`ERR ${args.text(2)} cannot contain spaces, newlines or special characters.`)
  } else {
    if (args.is(2, 'lib-name')) session.libraryName = value
    else session.libraryVersion = value
    out.ok()
  }
}

const clientTypes = ['normal', 'master', 'replica', 'slave', 'pubsub']

/** Parses a client type. Returns `undefined` after writing an error reply. */
function clientType(args: CommandArguments, index: number, out: ReplyWriter): string | undefined {
  const type = args.text(index).toLowerCase()
  if (clientTypes.includes(type)) return type
  out.error(`ERR Unknown client type '${args.printable(index)}'`)
  return undefined
}

/** Runs CLIENT LIST for this node's connections, and appends `remoteLines`, which describe those of other nodes. */
function clientList(session: Session, args: CommandArguments, out: ReplyWriter, remoteLines = ''): void {
  const { sessions } = session.node
  let listed = [...sessions.values()]
  if (args.count === 4 && args.is(2, 'type')) {
    const type = clientType(args, 3, out)
    if (type === undefined) return
    listed = listed.filter((each) => typeOf(each) === type)
  } else if (args.count > 3 && args.is(2, 'id')) {
    listed = []
    for (let i = 3; i < args.count; i++) {
      const id = integerArgument(args, i, out, 'ERR Invalid client ID')
      if (Number.isNaN(id)) return
      const found = sessions.get(id)
      if (found !== undefined) listed.push(found)
    }
  } else if (args.count !== 2) {
    out.error(syntaxError)
    return
  }
  out.verbatim(listed.map((one) => `${clientLine(one)}\n`).join('') + remoteLines)
}

/**
 * Runs CLIENT LIST across all nodes, because job queues use it to find their workers. A cluster client gets only this
 * node's list, since it queries each node itself.
 */
function clientListInCluster(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const type = args.count === 4 && args.is(2, 'type') ? args.text(3).toLowerCase() : undefined
  if (session.isClusterClient || (args.count > 2 && type === undefined)) return void clientList(session, args, out)
  const responses = session.node.localMember!.peers.callOthers<string>({ about: 'clients', ...{ type } })
  return responses.then((lines) => (later) => clientList(session, args, later, lines.join('')))
}

interface KillFilter {
  id: number | undefined
  address: string | undefined
  localAddress: string | undefined
  type: string | undefined
  user: string | undefined
  skipMe: boolean
}

function killFilter({ node }: Session, args: CommandArguments, out: ReplyWriter): KillFilter | undefined {
  const filter: KillFilter = {
    id: undefined,
    address: undefined,
    localAddress: undefined,
    type: undefined,
    user: undefined,
    skipMe: true,
  }
  if (args.count === 3) return { ...filter, address: args.text(2), skipMe: false }
  for (let i = 2; i < args.count; i += 2) {
    if (i + 1 >= args.count) {
      out.error(syntaxError)
      return undefined
    }
    const value = args.text(i + 1)
    if (args.is(i, 'id')) {
      filter.id = readInteger(args.bytes, args.start(i + 1), args.end(i + 1))
      if (!(filter.id >= 1)) {
        out.error('ERR client-id should be greater than 0')
        return undefined
      }
    } else if (args.is(i, 'type')) {
      const type = clientType(args, i + 1, out)
      if (type === undefined) return undefined
      filter.type = type
    } else if (args.is(i, 'addr')) {
      filter.address = value
    } else if (args.is(i, 'laddr')) {
      filter.localAddress = value
    } else if (args.is(i, 'user')) {
      filter.user = value
      if (node.users.named(value) === undefined) {
        out.error(`ERR No such user '${args.printable(i + 1)}'`)
        return undefined
      }
    } else if (args.is(i, 'skipme') && (args.is(i + 1, 'yes') || args.is(i + 1, 'no'))) {
      filter.skipMe = args.is(i + 1, 'yes')
    } else {
      out.error(syntaxError)
      return undefined
    }
  }
  return filter
}

function clientKill(session: Session, args: CommandArguments, out: ReplyWriter): void {
  const filter = killFilter(session, args, out)
  if (filter === undefined) return
  let killed = 0
  for (const other of [...session.node.sessions.values()]) {
    if (filter.type !== undefined && typeOf(other) !== filter.type) continue
    if (filter.user !== undefined && other.user.name !== filter.user) continue
    if (filter.id !== undefined && other.id !== filter.id) continue
    if (filter.address !== undefined && other.link.address !== filter.address) continue
    if (filter.localAddress !== undefined && other.link.localAddress !== filter.localAddress) continue
    if (other === session && filter.skipMe) continue
    killed++
    // A client that kills itself still receives the reply.
    if (other === session) session.closeAfterReply = true
    else other.link.kill()
  }
  if (args.count > 3) out.integer(killed)
  else if (killed === 0) out.error('ERR No such client')
  else out.ok()
}

const unblocked = Buffer.from('-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n')

function clientUnblock({ node }: Session, args: CommandArguments, out: ReplyWriter): void {
  if (args.count > 4) return void out.error(syntaxError)
  const isError = args.count === 4 && args.is(3, 'error')
  if (args.count === 4 && !isError && !args.is(3, 'timeout'))
    return void out.error('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR')
  const id = integerArgument(args, 2, out)
  if (Number.isNaN(id)) return
  const waiter = node.sessions.get(id)?.waiter
  out.integer(Number(waiter?.isDone === false))
  if (waiter?.isDone === false) waiter.end(isError ? unblocked : undefined)
}

function clientReply(session: Session, args: CommandArguments, out: ReplyWriter): void {
  if (args.is(2, 'on')) {
    session.replyMode = 'on'
    out.ok()
  } else if (args.is(2, 'off')) {
    session.replyMode = 'off'
  } else if (args.is(2, 'skip')) {
    if (session.replyMode !== 'off') session.replyMode = 'skipNext'
  } else {
    out.error(syntaxError)
  }
}

const clientSwitch =
  (apply: (session: Session, on: boolean) => void) =>
  (session: Session, args: CommandArguments, out: ReplyWriter): void => {
    if (!args.is(2, 'on') && !args.is(2, 'off')) {
      out.error(syntaxError)
      return
    }
    apply(session, args.is(2, 'on'))
    out.ok()
  }

const clientHelp = [
  'GETNAME',
  '    Return the name of the current connection.',
  'ID',
  '    Return the ID of the current connection.',
  'INFO',
  '    Return information about the current client connection.',
  'KILL <ip:port>',
  '    Kill connection made from <ip:port>.',
  'KILL <option> <value> [<option> <value> [...]]',
  '    Kill connections. Options are ADDR, LADDR, ID, TYPE, USER and SKIPME.',
  'LIST [TYPE <type> | ID <id> [<id> ...]]',
  '    Return information about client connections.',
  'NO-EVICT (ON|OFF)',
  '    When clients use too much memory, close other connections first.',
  'NO-TOUCH (ON|OFF)',
  '    Accepted without effect: access times are not stored.',
  'REPLY (ON|OFF|SKIP)',
  '    Control the replies sent to the current connection.',
  'SETINFO (LIB-NAME|LIB-VER) <value>',
  '    Set the name or version of the client library.',
  'SETNAME <name>',
  '    Assign the name <name> to the current connection.',
  'UNBLOCK <id> [TIMEOUT|ERROR]',
  '    End the wait of a blocking command.',
  ...trackingHelp,
]

const handshakeFlags = 'noscript loading stale fast no_auth allow_busy'
const clientFlags = 'noscript loading stale'
const adminClientFlags = 'admin noscript loading stale'

const clientSubcommands: readonly CommandSpec[] = [
  {
    name: 'id',
    arity: 2,
    flags: clientFlags,
    since: '5.0.0',
    complexity: 'O(1)',
    summary: 'Get the number of this connection',
    run: (session, _args, out) => out.integer(session.id),
  },
  {
    name: 'getname',
    arity: 2,
    flags: clientFlags,
    since: '2.6.9',
    complexity: 'O(1)',
    summary: 'Get the name of this connection',
    run: clientGetname,
  },
  {
    name: 'setname',
    tips: 'request_policy:all_nodes response_policy:all_succeeded',
    arity: 3,
    flags: clientFlags,
    since: '2.6.9',
    complexity: 'O(1)',
    summary: 'Name this connection',
    run: clientSetname,
  },
  {
    name: 'setinfo',
    tips: 'request_policy:all_nodes response_policy:all_succeeded',
    arity: 4,
    flags: clientFlags,
    since: '7.2.0',
    complexity: 'O(1)',
    summary: 'Set the name or version of the client library',
    run: clientSetinfo,
  },
  {
    name: 'info',
    arity: 2,
    flags: clientFlags,
    tips: 'nondeterministic_output',
    since: '6.2.0',
    complexity: 'O(1)',
    summary: 'Show the CLIENT LIST line of this connection',
    run: (session, _args, out) => out.verbatim(`${clientLine(session)}\n`),
  },
  {
    name: 'list',
    arity: -2,
    flags: adminClientFlags,
    tips: 'nondeterministic_output',
    since: '2.4.0',
    complexity: 'O(N) where N is the number of connections.',
    summary: 'List the connections',
    differs:
      'here and in `CLIENT INFO`, `qbuf`, `multi-mem`, `omem` and `tot-mem` report connection memory. `argv-mem`, ' +
      '`rbs`, `rbp` and `obl` are 0, because connections have no such buffers. The list covers the whole cluster, ' +
      'except with `ID`, inside `MULTI`, or for a cluster client. Clients of other nodes have ids from ' +
      '10,000,000,000, which `CLIENT KILL` does not recognize',
    run: clientList,
    runInCluster: clientListInCluster,
  },
  {
    name: 'kill',
    arity: -3,
    flags: adminClientFlags,
    since: '2.4.0',
    complexity: 'O(N) where N is the number of connections.',
    summary: 'Close connections',
    isAudited: true,
    run: clientKill,
  },
  {
    name: 'unblock',
    arity: -3,
    flags: adminClientFlags,
    since: '5.0.0',
    complexity: 'O(1)',
    summary: 'End the wait of a blocking command',
    differs: 'applies only to connections to this node that are blocked on lists, sorted sets or streams',
    run: clientUnblock,
  },
  {
    name: 'reply',
    arity: 3,
    flags: clientFlags,
    since: '3.2.0',
    complexity: 'O(1)',
    summary: 'Switch replies off and on',
    run: clientReply,
  },
  {
    name: 'no-evict',
    arity: 3,
    flags: adminClientFlags,
    since: '7.0.0',
    complexity: 'O(1)',
    summary: 'When clients use too much memory, close other connections first',
    run: clientSwitch((session, on) => {
      session.noEvict = on
    }),
  },
  {
    name: 'no-touch',
    arity: 3,
    flags: clientFlags,
    since: '7.2.0',
    complexity: 'O(1)',
    summary: 'Accepted without effect: access times are not stored',
    differs: 'has no effect: each read counts as a use for [eviction](eviction.md)',
    run: clientSwitch((session, on) => {
      session.noTouch = on
    }),
  },
  ...trackingSubcommands,
  {
    name: 'help',
    arity: 2,
    flags: 'loading stale',
    since: '5.0.0',
    complexity: 'O(1)',
    summary: 'Show the subcommands',
    run: (_session, _args, out) => helpReply(out, 'client', clientHelp),
  },
]

export const connectionCommands: readonly CommandSpec[] = [
  {
    name: 'ping',
    arity: -1,
    flags: 'fast',
    tips: 'request_policy:all_shards response_policy:all_succeeded',
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Answer with PONG or the argument',
    run: ping,
  },
  {
    name: 'echo',
    arity: 2,
    flags: 'loading stale fast',
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Answer with the argument',
    run: (_session, args, out) => out.bulk(args.bytes, args.start(1), args.end(1)),
  },
  {
    name: 'quit',
    arity: -1,
    flags: handshakeFlags,
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Close this connection',
    neverQueued: true,
    run: (session, _args, out) => {
      session.closeAfterReply = true
      out.ok()
    },
  },
  {
    name: 'reset',
    arity: 1,
    flags: handshakeFlags,
    since: '6.2.0',
    complexity: 'O(1)',
    summary: 'Reset this connection to its initial state',
    neverQueued: true,
    run: (session, _args, out) => {
      session.reset(out)
      out.simple('RESET')
    },
  },
  {
    name: 'select',
    arity: 2,
    flags: 'loading stale fast',
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Select one of the databases 0 to 15',
    runWithoutSession: select,
  },
  {
    name: 'auth',
    arity: -2,
    flags: handshakeFlags,
    isSecret: (index) => index >= 1,
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Log in with a password',
    differs: 'inside `MULTI`, only the user `default` can log in',
    run: auth,
    runAsync: auth,
  },
  {
    name: 'hello',
    arity: -1,
    flags: handshakeFlags,
    isSecret: (index) => index >= 2,
    since: '6.0.0',
    complexity: 'O(1)',
    summary: 'Choose the protocol version, and authenticate',
    differs: 'inside `MULTI`, only the user `default` can log in',
    run: hello,
    runAsync: hello,
  },
  {
    name: 'client',
    arity: -2,
    since: '2.4.0',
    complexity: 'Depends on subcommand.',
    summary: 'Show and control connections',
    subcommands: clientSubcommands,
  },
]
