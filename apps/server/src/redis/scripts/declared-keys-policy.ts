import type { CommandIndex } from '../command.js'

/* Reads the words of a script, not its grammar. Whatever it does not understand may use any key. */

/** Longer scripts are not read. */
const sourceLengthMax = 8192
/** A comment, a string, a name or number, an operator. */
const word =
  /(?:--)?\[(=*)\[[\s\S]*?\]\1\]|--[^\r\n]*|"(?:\\[\s\S]|[^"\\])*"|'(?:\\[\s\S]|[^'\\])*'|\w+|[=~<>]=|\.+|\S/g
/** With these, a script reaches `redis` and `KEYS` without naming them. */
const indirect: readonly string[] = ['_G', 'getfenv', 'setfenv', 'load', 'loadstring']
/** They do not change the table that they get. */
const readers: readonly string[] = ['ipairs', 'pairs', 'unpack']

type Words = readonly string[]

const isName = (text = ''): boolean => /^[a-z_]/i.test(text)

/** Whether the source shows that each key of each command is an element of `KEYS`. */
export function usesOnlyDeclaredKeys(source: string, commands: Pick<CommandIndex, 'findText'>): boolean {
  if (source.length > sourceLengthMax) return false
  const words = (source.match(word) ?? []).filter((text) => !text.startsWith('--'))
  const others = namesOfOtherValues(words)
  if (['KEYS', ...readers].some((name) => others.has(name))) return false
  return words.every((text, at) => {
    if (text === 'KEYS') return isOnlyRead(words, at)
    if (text !== 'redis') return !indirect.includes(text)
    if (words[at + 1] !== '.') return false
    if (words[at + 2] !== 'call' && words[at + 2] !== 'pcall') return true
    return words[at + 3] === '(' && callsWithKeys(listAt(words, at + 3), others, commands)
  })
}

/** After the bracket that closes the one at `at`. */
function afterBrackets(words: Words, at: number): number {
  let depth = 0
  do {
    if ('([{'.includes(words[at]!)) depth++
    else if (')]}'.includes(words[at]!)) depth--
  } while (++at < words.length && depth > 0)
  return at
}

/** The words of each item in the brackets that open at `at`. */
function listAt(words: Words, at: number): Words[] {
  const items: string[][] = [[]]
  for (let from = at + 1, end = afterBrackets(words, at) - 1; from < end; ) {
    const to = afterBrackets(words, from)
    if (words[from] === ',') items.push([])
    else items.at(-1)!.push(...words.slice(from, to))
    from = to
  }
  return items
}

/** Whether what ends before `at` is in a list of variables that get values. */
function isAssigned(words: Words, at: number): boolean {
  while (words[at] === ',') {
    at = afterBrackets(words, at + 1)
    while (/^[.:[({'"]/.test(words[at] ?? '')) at = '.:'.includes(words[at]!) ? at + 2 : afterBrackets(words, at)
  }
  return words[at] === '=' || words[at] === 'in'
}

function isOnlyRead(words: Words, at: number): boolean {
  if (words[at - 1] === '.') return false
  if (words[at + 1] === '[') return !isAssigned(words, afterBrackets(words, at + 1))
  return words[at - 1] === '#' || (words[at - 1] === '(' && readers.includes(words[at - 2]!))
}

/** The names that get a value anywhere, except by `local name = KEYS[…]` and `for _, name in ipairs(KEYS)`. */
function namesOfOtherValues(words: Words): Set<string> {
  const names = new Set<string>()
  for (const [at, text] of words.entries()) {
    if (text === 'function') for (const name of words.slice(at, words.indexOf(')', at))) names.add(name)
    else if (isName(text) && isAssigned(words, at + 1) && !getsKey(words, at)) names.add(text)
  }
  return names
}

function getsKey(words: Words, at: number): boolean {
  const follows = (text: string) => text.split(' ').every((each, i) => words[at + 1 + i] === each)
  if (words[at - 3] === 'for') return follows('in ipairs ( KEYS ) do')
  if (words[at - 1] !== 'local' || !follows('= KEYS [')) return false
  const next = words[afterBrackets(words, at + 3)]
  return next === ';' || (isName(next) && next !== 'and' && next !== 'or')
}

function callsWithKeys(
  args: readonly Words[],
  others: ReadonlySet<string>,
  commands: Pick<CommandIndex, 'findText'>,
): boolean {
  const command = commands.findText(/^['"](\w+)['"]$/.exec(args[0]!.join(' '))?.[1] ?? '?')
  if (command === undefined || (command.children ?? command.findKeys ?? command.usesOtherKeys) !== undefined)
    return false
  const { firstKey, lastKey, keyStep } = command
  if (firstKey === 0) return true
  const isKey = (arg: Words) => {
    if (arg.length === 1) return isName(arg[0]) && arg[0] !== '_VERSION' && !others.has(arg[0]!)
    return arg[0] === 'KEYS' ? afterBrackets(arg, 1) === arg.length : arg.join('') === 'unpack(KEYS)'
  }
  const last = lastKey < 0 ? Number.POSITIVE_INFINITY : lastKey
  return args.every((arg, i) => {
    const isInPlaceOfKey = i >= firstKey && i <= last && (i - firstKey) % keyStep === 0
    // A call at the end may give any number of arguments.
    const mayGiveKeys = i === args.length - 1 && i < last && !/^(?:\w+|\])$/.test(arg.at(-1) ?? '')
    return !(isInPlaceOfKey || mayGiveKeys) || isKey(arg)
  })
}
