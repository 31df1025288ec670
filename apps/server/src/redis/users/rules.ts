import { hash } from 'node:crypto'
import type { CatalogSelector, CatalogUser } from '@caskade/engine'
import type { Command, Commands } from '../command.js'
import { Glob } from '../glob.js'
import { isUnsupportedCommand } from './unsupported-commands.js'

/*
 * The rule language of ACL SETUSER, as pure functions over the stored user records (`CatalogUser`). All text is decoded
 * as latin1.
 */

/** The ACL categories of Redis 7. Some have no commands in Caskade. */
export const categories = (
  'keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin fast slow blocking ' +
  'dangerous connection transaction scripting'
).split(' ')

const passwordsMax = 8
const nameBytesMax = 128
const noPermissions: CatalogSelector = { keys: [], channels: [], commands: [] }
const syntaxError = 'Syntax error'
const unknownName = 'Unknown command or category name in ACL'

/** The initial state of the user `default`, until a rule changes it. Its password is the node's `password` setting. */
export const defaultUser: CatalogUser = {
  name: 'default',
  id: '',
  isOn: true,
  passwords: [],
  selectors: [{ keys: ['~*'], channels: ['*'], commands: ['+@all'] }],
}

export function newUser(name: string, id: string): CatalogUser {
  if (/[\s\0]/.test(name)) throw new RangeError("Usernames can't contain spaces or null characters")
  if (!/^[!-~]+$/.test(name) || name.length > nameBytesMax)
    throw new RangeError(`a user name must have 1 to ${nameBytesMax} printable ASCII characters`)
  return { name, id, isOn: false, passwords: [], selectors: [noPermissions] }
}

export interface RuleContext {
  readonly commands: Commands
  /** Whether the node has a password for `default`. */
  readonly hasPassword: boolean
  /** The salt to use for a user that has no password yet. */
  readonly newSalt: string
  /** Returns the stored form of a password. `digest` is the password's SHA-256, in hexadecimal. */
  hashOf(salt: string, digest: string): string
}

export const digestOf = (password: Uint8Array | string): string => hash('sha256', password)
/** Extracts the salt from a stored password hash. */
export const saltOf = (hash: string): string => hash.split(':')[1]!

/** The reason why a single rule is rejected. */
class RuleError extends Error {}

/** Returns the user with all rules applied. Throws a `RangeError` that names the first invalid rule. */
export function withRules(user: CatalogUser, args: readonly string[], context: RuleContext): CatalogUser {
  let changed = user
  for (const rule of joinSelectors(args)) {
    try {
      changed = withRule(changed, rule, context)
    } catch (error) {
      if (!(error instanceof RuleError)) throw error
      const shown = rule.replace(/([<>#!]).*/s, '$1...').slice(0, 200)
      throw new RangeError(`Error in ACL SETUSER modifier '${shown}': ${error.message}`)
    }
  }
  return changed
}

/** Joins the arguments from `(` to `)` into one rule, since a selector may span several arguments. */
function joinSelectors(args: readonly string[]): string[] {
  const rules: string[] = []
  let open: string | undefined
  for (const word of args) {
    const rule = open === undefined ? word : `${open} ${word}`
    open = rule.startsWith('(') && !rule.endsWith(')') ? rule : undefined
    if (open === undefined) rules.push(rule)
  }
  if (open !== undefined)
    throw new RangeError(`Unmatched parenthesis in acl selector starting at '${open.split(' ')[0]!.slice(0, 200)}'.`)
  return rules
}

function withRule(user: CatalogUser, rule: string, context: RuleContext): CatalogUser {
  const word = rule.toLowerCase()
  const [root, ...others] = user.selectors
  if (/^([<>#!]|nopass$|resetpass$)/.test(word)) return withPasswordRule(user, rule, context)
  if (word === 'on' || word === 'off') return { ...user, isOn: word === 'on' }
  if (word === 'reset') return newUser(user.name, user.id)
  if (word === 'clearselectors') return { ...user, selectors: [root!] }
  // Accept and ignore the payload rules. They concern RESTORE, and appear in Redis's ACL LIST output.
  if (['', 'sanitize-payload', 'skip-sanitize-payload'].includes(word)) return user
  if (!word.startsWith('(')) return { ...user, selectors: [withPermission(root!, rule, context.commands), ...others] }
  const inner = rule.slice(1, -1).split(' ').filter(Boolean)
  const added = inner.reduce((selector, each) => withPermission(selector, each, context.commands), noPermissions)
  const isKnown = others.some((other) => describeSelector(other) === describeSelector(added))
  return isKnown ? user : { ...user, selectors: [...user.selectors, added] }
}

function withPasswordRule(user: CatalogUser, rule: string, context: RuleContext): CatalogUser {
  const word = rule.toLowerCase()
  if (user.name === 'default') {
    if (word === 'nopass' && !context.hasPassword) return user
    throw new RuleError(
      "The password of 'default' cannot be changed here: " +
        'it comes from the setting --password. Create another user instead',
    )
  }
  const { takesAnyPassword: _, ...rest } = user
  if (word === 'nopass') return { ...rest, passwords: [], takesAnyPassword: true }
  if (word === 'resetpass') return { ...rest, passwords: [] }
  const text = rule.slice(1)
  const isHash = rule[0] === '#' || rule[0] === '!'
  const isStoredHash = isHash && /^scrypt:[\w-]{22}:[\w-]{43}$/.test(text)
  if (isHash && !isStoredHash && !/^[\da-f]{64}$/.test(text))
    throw new RuleError(
      'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters',
    )
  const digest = isHash ? text : digestOf(Buffer.from(text, 'latin1'))
  const hashWith = (salt: string) => (isStoredHash ? text : context.hashOf(salt, digest))
  const others = user.passwords.filter((hash) => hash !== hashWith(saltOf(hash)))
  const isKnown = others.length < user.passwords.length
  if (rule[0] === '<' || rule[0] === '!') {
    if (isKnown) return { ...user, passwords: others }
    throw new RuleError('The password you are trying to remove from the user does not exist')
  }
  if (isKnown) return user
  if (others.length >= passwordsMax) throw new RuleError(`A user can have at most ${passwordsMax} passwords`)
  // Reuse one salt for all of a user's passwords, so that a login needs only one scrypt computation.
  return { ...rest, passwords: [...others, hashWith(others.length === 0 ? context.newSalt : saltOf(others[0]!))] }
}

const aliases = new Map([
  ['allkeys', '~*'],
  ['allchannels', '&*'],
  ['allcommands', '+@all'],
  ['nocommands', '-@all'],
])

function withPermission(selector: CatalogSelector, given: string, table: Commands): CatalogSelector {
  const rule = aliases.get(given.toLowerCase()) ?? given
  if (rule.toLowerCase() === 'resetkeys') return { ...selector, keys: [] }
  if (rule.toLowerCase() === 'resetchannels') return { ...selector, channels: [] }
  if (rule.toLowerCase() === 'alldbs') return selector
  if (/^(?:resetdbs$|db[+-]?=)/i.test(rule))
    throw new RuleError('Permissions apply to all databases in Caskade. Limit the user by key patterns instead')
  if (/^[~%]/.test(rule)) return { ...selector, keys: withKeys(selector.keys, rule) }
  if (rule.startsWith('&')) return { ...selector, channels: withChannels(selector.channels, rule.slice(1)) }
  if (/^[+-]/.test(rule)) return { ...selector, commands: withCommands(selector.commands, rule.toLowerCase(), table) }
  throw new RuleError(syntaxError)
}

function checkPattern(pattern: string): void {
  if (/[ \t-\r\0]/.test(pattern)) throw new RuleError(syntaxError)
  const glob = Glob.compile(Buffer.from(pattern, 'latin1'))
  if (!(glob instanceof Glob)) throw new RuleError(glob.reason)
}

const patternAfterAllError = (flag: string, reset: string) =>
  new RuleError(
    `Adding a pattern after the * pattern (or the '${flag}' flag) is not valid and does not have any effect. ` +
      `Try '${reset}' to start with an empty list of ${flag === 'allkeys' ? 'patterns' : 'channels'}`,
  )

/** Parses a key rule: `~pattern`, `%R~pattern` or `%W~pattern`. */
export function readKeyRule(rule: string): { pattern: string; reads: boolean; writes: boolean } {
  const [, letters = 'rw', pattern] = /^(?:%([rw]+))?~(.*)$/is.exec(rule) ?? []
  if (pattern === undefined) throw new RuleError(syntaxError)
  return { pattern, reads: /r/i.test(letters), writes: /w/i.test(letters) }
}

function withKeys(keys: readonly string[], rule: string): readonly string[] {
  const added = readKeyRule(rule)
  checkPattern(added.pattern)
  const at = keys.findIndex((each) => each.slice(each.indexOf('~') + 1) === added.pattern)
  const before = readKeyRule(keys[at] ?? rule)
  const [reads, writes] = [added.reads || before.reads, added.writes || before.writes]
  const merged = `${reads && writes ? '' : reads ? '%R' : '%W'}~${added.pattern}`
  if (merged === '~*') return [merged]
  if (keys[0] === '~*') throw patternAfterAllError('allkeys', 'resetkeys')
  return at < 0 ? [...keys, merged] : keys.map((each, i) => (i === at ? merged : each))
}

function withChannels(channels: readonly string[], pattern: string): readonly string[] {
  checkPattern(pattern)
  if (pattern === '*') return [pattern]
  if (channels[0] === '*') throw patternAfterAllError('allchannels', 'resetchannels')
  return channels.includes(pattern) ? channels : [...channels, pattern]
}

/**
 * Resolves the name after a rule's `+` or `-`: a category, a command, or a command with its first argument. Returns
 * `undefined` if this release does not know the name.
 */
export function commandsNamed(
  name: string,
  table: Commands,
): { commands: readonly Command[]; firstArgument?: string } | undefined {
  if (name === '@all') return { commands: table.numbered }
  if (name.startsWith('@'))
    return categories.includes(name.slice(1))
      ? { commands: table.numbered.filter(({ aclCategories }) => aclCategories.includes(name)) }
      : undefined
  const command = table.named(name)
  if (command !== undefined) return { commands: [command, ...(command.children?.all ?? [])] }
  const [, first = '', firstArgument] = /^([^|]+)\|([!-{}~]+)$/.exec(name) ?? []
  const parent = table.named(first)
  return parent === undefined || parent.children !== undefined ? undefined : { commands: [parent], firstArgument }
}

function withCommands(rules: readonly string[], rule: string, table: Commands): readonly string[] {
  const name = rule.slice(1)
  if (name === '@all') return rule === '+@all' ? [rule] : []
  const named = commandsNamed(name, table)
  if (named === undefined && rule[0] === '+' && table.named(name.replace(/\|[^|]*$/, ''))?.fullName.includes('|'))
    throw new RuleError('Allowing first-arg of a subcommand is not supported')
  // A rule for an unsupported command is kept, and takes effect if a later release adds that command.
  const isKnown =
    named === undefined ? isUnsupportedCommand(name) : named.firstArgument === undefined || rule[0] === '+'
  if (!isKnown) throw new RuleError(unknownName)
  return [...rules.filter((each) => each.slice(1) !== name && !each.startsWith(`${name}|`, 1)), rule]
}

/** Formats a selector's fields for ACL GETUSER. */
export const selectorFields = ({ keys, channels, commands }: CatalogSelector) => ({
  commands: (commands[0] === '+@all' ? commands : ['-@all', ...commands]).join(' '),
  keys: keys.join(' '),
  channels: channels.map((pattern) => `&${pattern}`).join(' '),
})

function describeSelector(selector: CatalogSelector): string {
  const { keys, channels, commands } = selectorFields(selector)
  return [keys, channels === '&*' ? '' : 'resetchannels', channels, commands].filter(Boolean).join(' ')
}

/** Returns the rules that would give a new user the same permissions. */
export const describePermissions = ({ selectors }: CatalogUser): string =>
  selectors.map((each, i) => (i === 0 ? describeSelector(each) : `(${describeSelector(each)})`)).join(' ')
