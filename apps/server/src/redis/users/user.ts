import { type CatalogSelector, type CatalogUser, compareBytes, prefixSuccessor } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { keyName } from '../../keyspace/keys.js'
import { type AclCheck, keyPermission, type NameCheck } from '../acl-checks.js'
import { type Command, type Commands, firstScriptKey, scriptKeyCount } from '../command.js'
import { Glob, literalStart } from '../glob.js'
import { commandsNamed, readKeyRule } from './rules.js'

/** Why a request is refused. `object`: the command, or the key, prefix or channel as latin1. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel'
  readonly object: string
  readonly command: Command
}

class Pattern {
  readonly text: string
  /** Of `keyPermission`. */
  readonly permissions: number
  /** Only if it matches exactly the names that begin with these bytes. */
  readonly #prefix: Uint8Array | undefined
  readonly #glob: Glob | undefined

  constructor(text: string, permissions: number) {
    const bytes = Buffer.from(text, 'latin1')
    const { start, rest } = literalStart(bytes)
    this.text = text
    this.permissions = permissions
    if (rest.length > 0 && rest.every((byte) => byte === 0x2a)) this.#prefix = start
    else this.#glob = Glob.compile(bytes) as Glob
  }

  matches(bytes: Uint8Array, start: number, end: number): boolean {
    const prefix = this.#prefix
    if (prefix === undefined) return this.#glob!.matches(bytes, start, end)
    if (end - start < prefix.length) return false
    for (let i = 0; i < prefix.length; i++) if (bytes[start + i] !== prefix[i]) return false
    return true
  }

  /** Whether it matches every key of the range. */
  covers(gte: Uint8Array, lt: Uint8Array | undefined): boolean {
    if (this.#prefix === undefined || !this.matches(gte, 0, gte.length)) return false
    const end = prefixSuccessor(this.#prefix)
    return end === undefined || (lt !== undefined && compareBytes(lt, end) <= 0)
  }
}

/** Commands, and the keys and channels that they may use. */
class Selector {
  /** By the number of a command. */
  readonly #mayRun: Uint8Array
  /** By the same number: the place of the last rule that has taken the command away, or given it by its name. 0: none. */
  readonly #revokedAt: Uint32Array
  readonly #grantedAt: Uint32Array
  readonly #table: Commands
  /** Of commands that may run only with one of these as their first argument. */
  readonly #firstArguments = new Map<Command, string[]>()
  readonly #keys: readonly Pattern[]
  readonly #channels: readonly Pattern[]

  constructor({ keys, channels, commands }: CatalogSelector, table: Commands) {
    this.#keys = keys
      .map(readKeyRule)
      .map(
        ({ pattern, reads, writes }) =>
          new Pattern(pattern, (reads ? keyPermission.read : 0) | (writes ? keyPermission.write : 0)),
      )
    this.#channels = channels.map((pattern) => new Pattern(pattern, 0))
    this.#mayRun = new Uint8Array(table.numbered.length)
    this.#revokedAt = new Uint32Array(table.numbered.length)
    this.#grantedAt = new Uint32Array(table.numbered.length)
    this.#table = table
    for (const [i, rule] of commands.entries()) {
      // A node of a later release may have written it.
      const { commands: named = [], firstArgument } = commandsNamed(rule.slice(1), table) ?? {}
      for (const command of named) {
        if (/^\+[^@]/.test(rule)) this.#grantedAt[command.number] = i + 1
        if (firstArgument !== undefined)
          this.#firstArguments.set(command, [...(this.#firstArguments.get(command) ?? []), firstArgument])
        else {
          this.#firstArguments.delete(command)
          this.#mayRun[command.number] = Number(rule[0] === '+')
          this.#revokedAt[command.number] = rule[0] === '-' ? i + 1 : 0
        }
      }
    }
  }

  mayRun(command: Command, args: CommandArguments | undefined): boolean {
    if (this.#mayRun[command.number] === 1) return true
    const firstArguments = this.#firstArguments.get(command)
    return (
      firstArguments !== undefined &&
      args !== undefined &&
      args.count > 1 &&
      firstArguments.some((argument) => args.is(1, argument))
    )
  }

  /** The first other command whose work `command` may not do. */
  deniedCommand(command: Command, aclChecks: readonly AclCheck[]): string | undefined {
    if (command.actsAs !== undefined) for (const name of command.actsAs) if (this.#isRevoked(name, command)) return name
    for (const check of aclChecks) {
      if (check.kind === 'like' && this.#isRevoked(check.fullName, command)) return check.fullName
      if (check.kind === 'command' && !this.mayRun(this.#table.named(check.fullName)!, undefined)) return check.fullName
    }
    return undefined
  }

  /** A later rule that gives `from` by its name gives all that it does. */
  #isRevoked(fullName: string, from: Command): boolean {
    return this.#revokedAt[this.#table.named(fullName)!.number]! > this.#grantedAt[from.number]!
  }

  #mayUseKey(bytes: Uint8Array, start: number, end: number, permission: number): boolean {
    const keys = this.#keys
    for (let i = 0; i < keys.length; i++)
      if ((keys[i]!.permissions & permission) === permission && keys[i]!.matches(bytes, start, end)) return true
    return false
  }

  /** The first argument that is a key which the command may not use. 0: there is none. */
  deniedKey(command: Command, args: CommandArguments): number {
    const { lastKey, keyPermissions, keyPermissionOf } = command
    if (command.findKeys !== undefined) return this.#deniedAmong(command.findKeys(args), command, args)
    const isScript = command.script !== undefined
    const first = isScript ? firstScriptKey : command.firstKey
    if (first === 0) return 0
    const last = isScript ? first + scriptKeyCount(args) - 1 : lastKey < 0 ? args.count + lastKey : lastKey
    const step = isScript ? 1 : command.keyStep
    for (let at = first, i = 0; at <= last; at += step) {
      const permission = keyPermissionOf === undefined ? keyPermissions[i]! : keyPermissionOf(args, at)
      if (!this.#mayUseKey(args.bytes, args.start(at), args.end(at), permission)) return at
      // The last entry is for all remaining keys.
      if (i + 1 < keyPermissions.length) i++
    }
    return 0
  }

  #deniedAmong(
    indexes: readonly number[],
    { keyPermissions, keyPermissionOf }: Command,
    args: CommandArguments,
  ): number {
    const permissionOf = (at: number, i: number) =>
      keyPermissionOf?.(args, at) ?? keyPermissions[i] ?? keyPermissions.at(-1)!
    return indexes.find((at, i) => !this.#mayUseKey(args.bytes, args.start(at), args.end(at), permissionOf(at, i))) ?? 0
  }

  permits(check: NameCheck): boolean {
    const { name } = check
    switch (check.kind) {
      case 'key':
        return this.#mayUseKey(name, 0, name.length, check.permission)
      case 'range':
        return this.#keys.some(
          (pattern) => (pattern.permissions & check.permission) === check.permission && pattern.covers(name, check.lt),
        )
      case 'channel':
        return this.#channels.some((pattern) => pattern.matches(name, 0, name.length))
      case 'pattern':
        return this.#channels.some(({ text }) => text === '*' || text === keyName(name))
    }
  }
}

/** A user with its present rights. Connections and requests keep this object, so each change holds for them at once. */
export class User {
  readonly name: string
  stored: CatalogUser
  /** False: it may do everything, and nothing needs a check. */
  isRestricted = true
  isDeleted = false
  readonly #table: Commands
  /** Made when they are first needed. */
  #selectors: readonly Selector[] | undefined

  constructor(stored: CatalogUser, table: Commands) {
    this.name = stored.name
    this.stored = stored
    this.#table = table
    this.update(stored)
  }

  update(stored: CatalogUser): void {
    this.stored = stored
    this.#selectors = undefined
    this.isRestricted = !stored.selectors.some(
      ({ keys, channels, commands }) => keys[0] === '~*' && channels[0] === '*' && commands.join() === '+@all',
    )
  }

  delete(): void {
    this.isDeleted = true
    this.update({ ...this.stored, isOn: false, selectors: [] })
  }

  /**
   * The one check of rights, for all ports. One selector must allow the command, the keys in `args`, and all of `aclChecks`.
   * `args` has the right number of arguments.
   */
  denial(command: Command, aclChecks: readonly AclCheck[], args?: CommandArguments): Denial | undefined {
    this.#selectors ??= this.stored.selectors.map((each) => new Selector(each, this.#table))
    const selectors = this.#selectors
    let denial: Denial | undefined
    let furthest = 0
    for (let i = 0; i < selectors.length; i++) {
      const selector = selectors[i]!
      if (!selector.mayRun(command, args)) continue
      const other = selector.deniedCommand(command, aclChecks)
      if (other !== undefined) {
        denial ??= { reason: 'command', object: other, command }
        continue
      }
      const at = args === undefined ? 0 : selector.deniedKey(command, args)
      const check = at === 0 && aclChecks.length > 0 ? deniedCheck(selector, aclChecks) : undefined
      if (at === 0 && check === undefined) return undefined
      // As in Redis, the selector that has come furthest tells what is missing.
      if (at < furthest) continue
      furthest = at
      const reason = check?.kind === 'channel' || check?.kind === 'pattern' ? 'channel' : 'key'
      const object = check === undefined ? args!.text(at) : keyName(check.name) + (check.kind === 'range' ? '*' : '')
      denial = { reason, object, command }
    }
    return denial ?? { reason: 'command', object: command.fullName, command }
  }
}

function deniedCheck(selector: Selector, aclChecks: readonly AclCheck[]): NameCheck | undefined {
  for (const check of aclChecks) {
    if ('name' in check && !selector.permits(check)) return check
    if (check.kind !== 'arguments') continue
    for (let i = 1; i <= check.last; i++) {
      const channel = { kind: check.each, name: check.args.view(i) }
      if (!selector.permits(channel)) return channel
    }
  }
  return undefined
}

/** What ACL DRYRUN answers, and an error over HTTP says. */
export const describeDenial = ({ reason, object }: Denial): string =>
  `has no permissions to ${reason === 'command' ? 'run' : 'access'} the '${object.slice(0, 1024)}' ${reason}`

/** The Redis error reply for a missing right. */
export function denialReply({ name }: User, { reason, object }: Denial): string {
  if (reason === 'command') return `NOPERM User ${name} has no permissions to run the '${object}' command`
  return `NOPERM No permissions to access a ${reason}`
}
