import { type CatalogSelector, type CatalogUser, compareBytes, prefixSuccessor } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { keyName } from '../../keyspace/keys.js'
import { type AclCheck, keyPermission, type NameCheck } from '../acl-checks.js'
import { type Command, type Commands, firstScriptKey, scriptKeyCount } from '../command.js'
import { Glob, literalStart } from '../glob.js'
import { commandsNamed, readKeyRule } from './rules.js'

/**
 * The reason why a request is denied. `object` is the command name, or the key, prefix or channel decoded as latin1.
 */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel'
  readonly object: string
  readonly command: Command
}

/** A compiled key or channel pattern of an ACL rule. */
class Pattern {
  readonly text: string
  /** The permissions that the pattern grants, as `keyPermission` bits. */
  readonly permissions: number
  /** The literal prefix, if the pattern has the form `prefix*`. Other patterns use `#glob`. */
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

  /** Returns whether the pattern matches every key in the range. */
  covers(gte: Uint8Array, lt: Uint8Array | undefined): boolean {
    if (this.#prefix === undefined || !this.matches(gte, 0, gte.length)) return false
    const end = prefixSuccessor(this.#prefix)
    return end === undefined || (lt !== undefined && compareBytes(lt, end) <= 0)
  }
}

/** A compiled ACL selector: a set of allowed commands, and the keys and channels that they may use. */
class Selector {
  /** Whether each command is allowed (1 or 0), indexed by command number. */
  readonly #mayRun: Uint8Array
  /**
   * For each command number, the 1-based position of the last rule that revoked the command (`#revokedAt`) or granted
   * it by name (`#grantedAt`), or 0 if there is none.
   */
  readonly #revokedAt: Uint32Array
  readonly #grantedAt: Uint32Array
  readonly #table: Commands
  /**
   * For commands that an ACL rule allows only with a certain first argument, as in `+select|0`: the allowed arguments.
   */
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
      // Ignore a rule with an unknown name, which a node of a later release may have written.
      const { commands: named = [], firstArgument } = commandsNamed(rule.slice(1), table) ?? {}
      for (const command of named) {
        if (/^\+[^@]/.test(rule)) this.#grantedAt[command.number] = i + 1
        if (firstArgument !== undefined) this.#firstArguments.getOrInsert(command, []).push(firstArgument)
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

  /**
   * A command may have the effect of others, as CASKADE.READ has that of GET. Returns the name of the first such
   * equivalent command that the ACL rules forbid, or `undefined` if there is none.
   */
  deniedCommand(command: Command, aclChecks: readonly AclCheck[]): string | undefined {
    if (command.actsAs !== undefined) for (const name of command.actsAs) if (this.#isRevoked(name, command)) return name
    for (const check of aclChecks) {
      if (check.kind === 'like' && this.#isRevoked(check.fullName, command)) return check.fullName
      if (check.kind === 'command' && !this.mayRun(this.#table.named(check.fullName)!, undefined)) return check.fullName
    }
    return undefined
  }

  /**
   * Returns whether the command `from` is forbidden because an ACL rule revokes `fullName`, which has the same effect.
   * For example, `-get` also forbids CASKADE.READ, unless a later rule grants CASKADE.READ by name.
   */
  #isRevoked(fullName: string, from: Command): boolean {
    return this.#revokedAt[this.#table.named(fullName)!.number]! > this.#grantedAt[from.number]!
  }

  #mayUseKey(bytes: Uint8Array, start: number, end: number, permission: number): boolean {
    const keys = this.#keys
    for (let i = 0; i < keys.length; i++)
      if ((keys[i]!.permissions & permission) === permission && keys[i]!.matches(bytes, start, end)) return true
    return false
  }

  /** Returns the argument index of the first key that the command may not use, or 0 if all keys are allowed. */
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
      // The last permission applies to all remaining keys.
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

/**
 * A user and its current permissions. `Users` owns these objects, and updates them in place when the stored user
 * records change. Connections and requests hold a reference, so each change applies to them immediately.
 *
 * Every port checks permissions through `denial`. A deleted user is disabled and has no permissions.
 */
export class User {
  readonly name: string
  stored: CatalogUser
  /** Whether any permission is missing. If not, requests need no checks. */
  isRestricted = true
  isDeleted = false
  readonly #table: Commands
  /** The compiled selectors, built on first use. */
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
   * Checks the user's permissions for a request on any port, and returns the reason for denying it. Returns `undefined`
   * if one of the user's ACL selectors (rule sets, as in Redis) allows the command, the keys in `args`, and all of
   * `aclChecks`. The caller must have checked the command's arity.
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
      // If several ACL selectors deny the request, report the one whose denied argument comes last, as Redis does.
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

/** Describes a denial for ACL DRYRUN and for HTTP errors. */
export const describeDenial = ({ reason, object }: Denial): string =>
  `has no permissions to ${reason === 'command' ? 'run' : 'access'} the '${object.slice(0, 1024)}' ${reason}`

/** Returns the Redis error reply for a missing permission. */
export function denialReply({ name }: User, { reason, object }: Denial): string {
  if (reason === 'command') return `NOPERM User ${name} has no permissions to run the '${object}' command`
  return `NOPERM No permissions to access a ${reason}`
}
