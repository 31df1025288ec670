import { randomBytes } from 'node:crypto'
import type { CatalogSelector } from '@caskade/engine'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import { findCommand, hasArity, type Reply } from '../command.js'
import { helpReply, integerArgument } from '../command-replies.js'
import { wrongArity } from '../error-replies.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { Session } from '../sessions/session.js'
import { denialOf } from '../sessions/session-acl.js'
import { categories, commandsNamed, describePermissions, selectorFields } from '../users/rules.js'
import { describeDenial, type User } from '../users/user.js'
import type { CommandSpec, SessionCommandSpec } from './command-spec.js'

const subcommandArityError = (args: CommandArguments) =>
  `ERR unknown subcommand or wrong number of arguments for '${args.printable(1)}'. Try ACL HELP.`

function writeTexts(out: ReplyWriter, texts: readonly string[]): void {
  out.array(texts.length)
  for (const text of texts) out.bulkText(text)
}

const changingUsers =
  (change: (session: Session, args: CommandArguments) => Promise<Reply>) =>
  async (session: Session, args: CommandArguments): Promise<Reply> => {
    session.changesUsers = true
    try {
      return await change(session, args)
    } finally {
      session.changesUsers = false
    }
  }

const setUser = changingUsers(async ({ node, user }, args) => {
  await node.users.set(user, args.text(2), args.texts(3))
  return (out) => out.ok()
})

const deleteUsers = changingUsers(async ({ node, user }, args) => {
  const count = await node.users.delete(user, args.texts(2))
  return (out) => out.integer(count)
})

const flagsOf = ({ node }: Session, user: User): string[] => [
  user.stored.isOn ? 'on' : 'off',
  ...(node.users.takesAnyPassword(user) ? ['nopass'] : []),
]

function writeSelector(out: ReplyWriter, selector: CatalogSelector): void {
  for (const text of Object.entries(selectorFields(selector)).flat()) out.bulkText(text)
}

function getUser(session: Session, args: CommandArguments, out: ReplyWriter): void {
  const user = session.node.users.named(args.text(2))
  if (user === undefined) return void out.null()
  const [root, ...others] = user.stored.selectors
  const flags = flagsOf(session, user)
  out.map(6)
  out.bulkText('flags')
  out.set(flags.length)
  for (const flag of flags) out.bulkText(flag)
  out.bulkText('passwords')
  writeTexts(out, user.stored.passwords)
  writeSelector(out, root!)
  out.bulkText('selectors')
  out.array(others.length)
  for (const selector of others) {
    out.map(3)
    writeSelector(out, selector)
  }
}

function list(session: Session, _: CommandArguments, out: ReplyWriter): void {
  const lineOf = (user: User) => [
    ...['user', user.name, ...flagsOf(session, user)],
    ...user.stored.passwords.map((hash) => `#${hash}`),
    describePermissions(user.stored),
  ]
  writeTexts(
    out,
    session.node.users.all.map((user) => lineOf(user).join(' ')),
  )
}

function cat({ node }: Session, args: CommandArguments, out: ReplyWriter): void {
  if (args.count > 3) return void out.error(subcommandArityError(args))
  if (args.count === 2) return void writeTexts(out, categories)
  const named = commandsNamed(`@${args.text(2).toLowerCase()}`, node.commands)
  if (named === undefined) return void out.error(`ERR Unknown category '${args.printable(2, 128)}'`)
  writeTexts(
    out,
    named.commands.map(({ fullName }) => fullName),
  )
}

function generatePassword(_: Session, args: CommandArguments, out: ReplyWriter): void {
  if (args.count > 3) return void out.error(subcommandArityError(args))
  const bits = args.count === 2 ? 256 : integerArgument(args, 2, out)
  if (bits > 0 && bits <= 4096)
    out.bulkText(
      randomBytes(Math.ceil(bits / 8))
        .toString('hex')
        .slice(0, Math.ceil(bits / 4)),
    )
  else if (!Number.isNaN(bits))
    out.error(
      'ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096',
    )
}

function dryRun(session: Session, args: CommandArguments, out: ReplyWriter): void {
  const user = session.node.users.named(args.text(2))
  if (user === undefined) return void out.error(`ERR User '${args.printable(2)}' not found`)
  const triedArgs = new CommandArguments()
  triedArgs.bytes = args.bytes
  for (let i = 3; i < args.count; i++) triedArgs.add(args.start(i), args.end(i))
  const command = findCommand(session.node, triedArgs)
  if (command === undefined) return void out.error(`ERR Command '${args.printable(3)}' not found`)
  if (!hasArity(command, triedArgs.count)) return void out.error(wrongArity(command.fullName))
  const denial = denialOf(user, session, command, triedArgs)
  if (denial === undefined) out.ok()
  else out.bulkText(`User ${user.name} ${describeDenial(denial)}`)
}

function log({ node, user, link }: Session, args: CommandArguments, out: ReplyWriter): void {
  const { log } = node.users
  if (args.count > 3) return void out.error(subcommandArityError(args))
  if (args.count === 3 && args.is(2, 'reset')) {
    log.action(user.name, 'acl|log reset', link.address)
    log.entries = []
    return void out.ok()
  }
  const count = args.count === 2 ? 10 : integerArgument(args, 2, out)
  if (Number.isNaN(count)) return
  const entries = log.entries.slice(0, Math.max(0, count))
  out.array(entries.length)
  for (const { count, reason, context, object, username, id, createdAt, updatedAt, atMs, client } of entries) {
    out.map(10)
    out.bulkText('count')
    out.integer(count)
    for (const text of Object.entries({ reason, context, object, username }).flat()) out.bulkText(text)
    out.bulkText('age-seconds')
    out.double(Math.round(node.monotonic() - atMs) / 1000)
    out.bulkText('client-info')
    out.bulkText(client)
    const numbers = { 'entry-id': id, 'timestamp-created': createdAt, 'timestamp-last-updated': updatedAt }
    for (const [name, number] of Object.entries(numbers)) {
      out.bulkText(name)
      out.integer(number)
    }
  }
}

const noAclFile = (_: Session, __: CommandArguments, out: ReplyWriter) =>
  out.error('ERR This Redis instance is not configured to use an ACL file. Changes to users are saved immediately.')

const help = [
  'CAT [<category>]',
  '    List the categories, or the commands of one.',
  'DELUSER <username> [<username> ...]',
  '    Delete users, and close their connections.',
  'DRYRUN <username> <command> [<arg> ...]',
  '    Check whether the user may run the command, without running it.',
  'GENPASS [<bits>]',
  '    Generate a random password, of 256 bits by default.',
  'GETUSER <username>',
  '    Show the rules of a user.',
  'LIST',
  '    Show the rules of all users.',
  'LOG [<count> | RESET]',
  '    Show the latest denials of this node, or reset them.',
  'SETUSER <username> [<rule> ...]',
  '    Create a user, or change one.',
  'USERS',
  '    List the names of all users.',
  'WHOAMI',
  '    Return the user of this connection.',
]

const publicFlags = 'noscript loading stale'
const adminFlags = `admin ${publicFlags}`
const stored =
  'is persisted immediately, applies to [all nodes](acl.md#when-changes-take-effect), and is rejected in `MULTI`'
const hashes =
  'shows salted scrypt hashes of passwords instead of SHA-256. There is no `sanitize-payload` flag: `RESTORE` ' +
  'always validates its payload'

const subcommand = (
  name: string,
  arity: number,
  flags: string,
  summary: string,
  rest: Partial<SessionCommandSpec>,
) => ({
  name,
  arity,
  flags,
  since: '6.0.0',
  complexity: 'O(N) where N is the number of users, rules or entries.',
  summary,
  ...rest,
})

export const aclCommands: readonly CommandSpec[] = [
  {
    name: 'acl',
    arity: -2,
    since: '6.0.0',
    complexity: 'Depends on subcommand.',
    summary: 'Show and change users and their permissions',
    subcommands: [
      subcommand('setuser', -3, adminFlags, 'Create a user, or change one', {
        isSecret: (index) => index >= 2,
        differs: stored,
        runAsync: setUser,
      }),
      subcommand('deluser', -3, adminFlags, 'Delete users, and close their connections', {
        differs: stored,
        runAsync: deleteUsers,
      }),
      subcommand('getuser', 3, adminFlags, 'Show the rules of a user', { differs: hashes, run: getUser }),
      subcommand('list', 2, adminFlags, 'Show the rules of all users', { differs: hashes, run: list }),
      subcommand('users', 2, adminFlags, 'List the names of all users', {
        run: ({ node }, _args, out) =>
          writeTexts(
            out,
            node.users.all.map(({ name }) => name),
          ),
      }),
      subcommand('whoami', 2, publicFlags, 'Get the user of this connection', {
        run: ({ user }, _args, out) => out.bulkText(user.name),
      }),
      subcommand('cat', -2, publicFlags, 'List the categories, or the commands of one', { run: cat }),
      subcommand('genpass', -2, publicFlags, 'Generate a random password', { run: generatePassword }),
      subcommand('dryrun', -4, adminFlags, 'Check whether a user may run a command', {
        since: '7.0.0',
        isSecret: (index) => index >= 4,
        run: dryRun,
      }),
      subcommand('log', -2, adminFlags, 'Show the latest denials of this node', {
        differs: 'includes HTTP denials, with the context `http`',
        run: log,
      }),
      ...['load', 'save'].map((name) =>
        subcommand(name, 2, adminFlags, 'Answer that there is no ACL file', { run: noAclFile }),
      ),
      subcommand('help', 2, 'loading stale', 'Show the subcommands', {
        run: (_session, _args, out) => helpReply(out, 'acl', help),
      }),
    ],
  },
]
