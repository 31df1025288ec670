import type { Commands } from '../command.js'

/*
 * Static analysis of whether a script uses only its declared keys. Works on Lua tokens, without a full parser, and is
 * conservative: any construct that it does not recognise may use any key.
 */

/** Maximum length of a script that is analysed. */
const sourceLengthMax = 8192
const commasMax = 400
/** Matches one Lua token: a comment, a string, a name or number, or an operator. */
const tokenPattern =
  /(?:--)?\[(=*)\[[\s\S]*?\]\1\]|--[^\r\n]*|"(?:\\[\s\S]|[^"\\])*"|'(?:\\[\s\S]|[^'\\])*'|\w+|[=~<>]=|\.+|\S/g
const operator = /^(?:[-+*/%^<>.:]|\.\.|[=~<>]=|and|or)$/
/** Globals through which a script can reach `redis` and `KEYS` without naming them. */
const indirect: readonly string[] = ['_G', 'getfenv', 'setfenv', 'load', 'loadstring']
/** Functions that do not modify their table argument. */
const readers: readonly string[] = ['ipairs', 'pairs', 'unpack']

type Tokens = readonly string[]

const isName = (text = ''): boolean => /^[a-z_]/i.test(text)

/**
 * Which keys a script may use:
 * - `declared`: every key of every command is an element of `KEYS`.
 * - `suffixed`: every key begins with an element of `KEYS`, and so shares that element's hash tag, if there is one.
 * - `any`: the analysis cannot rule out other keys.
 */
export type KeyUse = 'declared' | 'suffixed' | 'any'

type CommandNames = Pick<Commands, 'findText'>

/** Determines from a script's source which keys it may use. */
export function keyUseOf(source: string, commands: CommandNames): KeyUse {
  if (source.length > sourceLengthMax) return 'any'
  const tokens = (source.match(tokenPattern) ?? []).filter((text) => !text.startsWith('--'))
  // Give up on long lists, because analysing them takes quadratic time.
  if (tokens.filter((text) => text === ',').length > commasMax) return 'any'
  return (['declared', 'suffixed'] as const).find((use) => hasUse(tokens, use, commands)) ?? 'any'
}

function hasUse(tokens: Tokens, use: KeyUse, commands: CommandNames): boolean {
  const nonKeyNames = findNonKeyNames(tokens, use)
  if (['KEYS', ...readers].some((name) => nonKeyNames.has(name))) return false
  return tokens.every((text, at) => {
    if (text === 'KEYS') return isOnlyRead(tokens, at)
    if (text !== 'redis') return !indirect.includes(text)
    if (tokens[at + 1] !== '.') return false
    if (tokens[at + 2] !== 'call' && tokens[at + 2] !== 'pcall') return true
    return tokens[at + 3] === '(' && callsWithKeys(listAt(tokens, at + 3), nonKeyNames, use, commands)
  })
}

/** Returns the index after the bracket that closes the one at `at`, or `at + 1` if that token is not a bracket. */
function afterBrackets(tokens: Tokens, at: number): number {
  let depth = 0
  do {
    if ('([{'.includes(tokens[at]!)) depth++
    else if (')]}'.includes(tokens[at]!)) depth--
  } while (++at < tokens.length && depth > 0)
  return at
}

/** Returns the index of the first token after the Lua expression that begins at token `at`. */
function afterExpression(tokens: Tokens, at: number): number {
  for (;;) {
    while (['#', '-', 'not'].includes(tokens[at]!)) at++
    at = afterBrackets(tokens, at)
    while (/^[[({'"]/.test(tokens[at] ?? '')) at = afterBrackets(tokens, at)
    if (!operator.test(tokens[at] ?? '')) return at
    at++
  }
}

/** Splits the bracketed list that opens at `at` into the tokens of each item. */
function listAt(tokens: Tokens, at: number): Tokens[] {
  const items: string[][] = [[]]
  for (let from = at + 1, end = afterBrackets(tokens, at) - 1; from < end;) {
    const to = afterBrackets(tokens, from)
    if (tokens[from] === ',') items.push([])
    else items.at(-1)!.push(...tokens.slice(from, to))
    from = to
  }
  return items
}

/** Returns whether the expression that ends before `at` is a target of an assignment or a `for` loop. */
function isAssigned(tokens: Tokens, at: number): boolean {
  while (tokens[at] === ',') at = afterExpression(tokens, at + 1)
  return tokens[at] === '=' || tokens[at] === 'in'
}

function isOnlyRead(tokens: Tokens, at: number): boolean {
  if (tokens[at - 1] === '.') return false
  if (tokens[at + 1] === '[') return !isAssigned(tokens, afterBrackets(tokens, at + 1))
  return tokens[at - 1] === '#' || (tokens[at - 1] === '(' && readers.includes(tokens[at - 2]!))
}

/**
 * Returns the Lua variables that may hold something other than a declared key. These are all variables that the script
 * assigns anywhere, except by `local name = KEYS[…]` or `for _, name in ipairs(KEYS)`.
 */
function findNonKeyNames(tokens: Tokens, use: KeyUse): Set<string> {
  const names = new Set<string>()
  for (const [at, text] of tokens.entries()) {
    if (text === 'function') for (const name of tokens.slice(at, tokens.indexOf(')', at))) names.add(name)
    else if (isName(text) && isAssigned(tokens, at + 1) && !getsKey(tokens, at, use)) names.add(text)
  }
  return names
}

function getsKey(tokens: Tokens, at: number, use: KeyUse): boolean {
  if (tokens[at - 3] === 'for') return tokens.slice(at + 1, at + 7).join(' ') === 'in ipairs ( KEYS ) do'
  let [first, from] = [at, at + 1]
  while (tokens[first - 1] === ',') first -= 2
  while (tokens[from] === ',') from += 2
  if (tokens[first - 1] !== 'local' || tokens[from] !== '=') return false
  for (; first < at; first += 2) {
    from = afterExpression(tokens, from + 1)
    if (tokens[from] !== ',') return false
  }
  return (
    tokens[from + 1] === 'KEYS' &&
    keepsKey(tokens.slice(afterBrackets(tokens, from + 2), afterExpression(tokens, from + 1)), use)
  )
}

/**
 * Checks the tokens `rest` that follow a declared key such as `KEYS[1]` in a Lua expression. Returns true if there are
 * none. If `use` is `suffixed`, it also accepts tokens that only append to the key, such as `.. ':a'`.
 */
const keepsKey = (rest: Tokens, use: KeyUse): boolean =>
  rest.length === 0 || (use === 'suffixed' && rest[0] === '..' && !rest.includes('and') && !rest.includes('or'))

function callsWithKeys(
  args: readonly Tokens[],
  nonKeyNames: ReadonlySet<string>,
  use: KeyUse,
  commands: CommandNames,
): boolean {
  const command = commands.findText(/^['"](\w+)['"]$/.exec(args[0]!.join(' '))?.[1] ?? '?')
  if (command === undefined || (command.children ?? command.findKeys ?? command.usesOtherKeys) !== undefined)
    return false
  const { firstKey, lastKey, keyStep } = command
  if (firstKey === 0) return true
  const isKey = (arg: Tokens) => {
    if (arg[0] === 'KEYS') return keepsKey(arg.slice(afterBrackets(arg, 1)), use)
    if (arg[0] === 'unpack') return arg.join('') === 'unpack(KEYS)'
    return isName(arg[0]) && arg[0] !== '_VERSION' && !nonKeyNames.has(arg[0]!) && keepsKey(arg.slice(1), use)
  }
  const last = lastKey < 0 ? Number.POSITIVE_INFINITY : lastKey
  return args.every((arg, i) => {
    const isKeyPosition = i >= firstKey && i <= last && (i - firstKey) % keyStep === 0
    // In Lua, a function call as the last argument may expand to any number of arguments, and some of those could be
    // keys.
    const mayGiveKeys = i === args.length - 1 && i < last && !/^(?:\w+|\])$/.test(arg.at(-1) ?? '')
    return !(isKeyPosition || mayGiveKeys) || isKey(arg)
  })
}
