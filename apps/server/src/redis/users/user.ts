import { type CatalogSelector, type CatalogUser, compareBytes, prefixSuccessor } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { keyName } from '../../keyspace/keys.js'
import { type Command, type Commands, firstScriptKey, scriptKeyCount } from '../command.js'
import { Glob, literalStart } from '../glob.js'
import { keyRight, type NamedUse, type Use } from '../uses.js'
import { commandsNamed, readKeyRule } from './rules.js'

/** Why a request is refused. `object`: the command, or the key, prefix or channel as latin1. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel'
  readonly object: string
  readonly command: Command
}

class Pattern {
  readonly text: string
  /** Of `keyRight`. */
  readonly rights: number
  /** Only if it matches exactly the names that begin with these bytes. */
  readonly #prefix: Uint8Array | undefined
  readonly #glob: Glob | undefined

  constructor(text: string, rights: number) {
    const bytes = Buffer.from(text, 'latin1')
    const { start, rest } = literalStart(bytes)
    this.text = text
    this.rights = rights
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
  readonly #takenAt: Uint32Array
  readonly #namedAt: Uint32Array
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
          new Pattern(pattern, (reads ? keyRight.read : 0) | (writes ? keyRight.write : 0)),
      )
    this.#channels = channels.map((pattern) => new Pattern(pattern, 0))
    this.#mayRun = new Uint8Array(table.numbered.length)
    this.#takenAt = new Uint32Array(table.numbered.length)
    this.#namedAt = new Uint32Array(table.numbered.length)
    this.#table = table
    for (const [i, rule] of commands.entries()) {
      // A node of a later release may have written it.
      const { commands: named = [], firstArgument } = commandsNamed(rule.slice(1), table) ?? {}
      for (const command of named) {
        if (/^\+[^@]/.test(rule)) this.#namedAt[command.number] = i + 1
        if (firstArgument !== undefined)
          this.#firstArguments.set(command, [...(this.#firstArguments.get(command) ?? []), firstArgument])
        else {
          this.#firstArguments.delete(command)
          this.#mayRun[command.number] = Number(rule[0] === '+')
          this.#takenAt[command.number] = rule[0] === '-' ? i + 1 : 0
        }
      }
    }
  }

  mayRun(command: Command, args: CommandArguments | undefined): boolean {
    if (this.#mayRun[command.number] === 1) return true
    const words = this.#firstArguments.get(command)
    return words !== undefined && args !== undefined && args.count > 1 && words.some((word) => args.is(1, word))
  }

  /** The first other command whose work `command` may not do. */
  deniedCommand(command: Command, uses: readonly Use[]): string | undefined {
    if (command.actsAs !== undefined) for (const name of command.actsAs) if (this.#isTaken(name, command)) return name
    for (const use of uses) {
      if (use.kind === 'like' && this.#isTaken(use.fullName, command)) return use.fullName
      if (use.kind === 'command' && !this.mayRun(this.#table.named(use.fullName)!, undefined)) return use.fullName
    }
    return undefined
  }

  /** A later rule that gives `from` by its name gives all that it does. */
  #isTaken(fullName: string, from: Command): boolean {
    return this.#takenAt[this.#table.named(fullName)!.number]! > this.#namedAt[from.number]!
  }

  #mayUseKey(bytes: Uint8Array, start: number, end: number, right: number): boolean {
    const keys = this.#keys
    for (let i = 0; i < keys.length; i++)
      if ((keys[i]!.rights & right) === right && keys[i]!.matches(bytes, start, end)) return true
    return false
  }

  /** The first argument that is a key which the command may not use. 0: there is none. */
  deniedKey(command: Command, args: CommandArguments): number {
    const { lastKey, keyRights, keyRightOf } = command
    if (command.findKeys !== undefined) return this.#deniedAmong(command.findKeys(args), command, args)
    const isScript = command.script !== undefined
    const first = isScript ? firstScriptKey : command.firstKey
    if (first === 0) return 0
    const last = isScript ? first + scriptKeyCount(args) - 1 : lastKey < 0 ? args.count + lastKey : lastKey
    const step = isScript ? 1 : command.keyStep
    for (let at = first, i = 0; at <= last; at += step) {
      const right = keyRightOf === undefined ? keyRights[i]! : keyRightOf(args, at)
      if (!this.#mayUseKey(args.bytes, args.start(at), args.end(at), right)) return at
      // The last entry is for all remaining keys.
      if (i + 1 < keyRights.length) i++
    }
    return 0
  }

  #deniedAmong(indexes: readonly number[], { keyRights, keyRightOf }: Command, args: CommandArguments): number {
    const rightOf = (at: number, i: number) => keyRightOf?.(args, at) ?? keyRights[i] ?? keyRights.at(-1)!
    return indexes.find((at, i) => !this.#mayUseKey(args.bytes, args.start(at), args.end(at), rightOf(at, i))) ?? 0
  }

  permits(use: NamedUse): boolean {
    const { name } = use
    switch (use.kind) {
      case 'key':
        return this.#mayUseKey(name, 0, name.length, use.right)
      case 'range':
        return this.#keys.some((pattern) => (pattern.rights & use.right) === use.right && pattern.covers(name, use.lt))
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
   * The one check of rights, for all ports. One selector must allow the command, the keys in `args`, and all of `uses`.
   * `args` has the right number of arguments.
   */
  denial(command: Command, uses: readonly Use[], args?: CommandArguments): Denial | undefined {
    this.#selectors ??= this.stored.selectors.map((each) => new Selector(each, this.#table))
    const selectors = this.#selectors
    let denial: Denial | undefined
    let furthest = 0
    for (let i = 0; i < selectors.length; i++) {
      const selector = selectors[i]!
      if (!selector.mayRun(command, args)) continue
      const other = selector.deniedCommand(command, uses)
      if (other !== undefined) {
        denial ??= { reason: 'command', object: other, command }
        continue
      }
      const at = args === undefined ? 0 : selector.deniedKey(command, args)
      const use = at === 0 && uses.length > 0 ? deniedUse(selector, uses) : undefined
      if (at === 0 && use === undefined) return undefined
      // As in Redis, the selector that has come furthest tells what is missing.
      if (at < furthest) continue
      furthest = at
      const reason = use?.kind === 'channel' || use?.kind === 'pattern' ? 'channel' : 'key'
      const object = use === undefined ? args!.text(at) : keyName(use.name) + (use.kind === 'range' ? '*' : '')
      denial = { reason, object, command }
    }
    return denial ?? { reason: 'command', object: command.fullName, command }
  }
}

function deniedUse(selector: Selector, uses: readonly Use[]): NamedUse | undefined {
  for (const use of uses) {
    if ('name' in use && !selector.permits(use)) return use
    if (use.kind !== 'arguments') continue
    for (let i = 1; i <= use.last; i++) {
      const channel = { kind: use.each, name: use.args.view(i) }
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
