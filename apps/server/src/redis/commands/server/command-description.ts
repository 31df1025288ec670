import { type Command, firstScriptKey } from '../../command.js'
import type { ReplyWriter } from '../../reply-writer.js'

/** Writes one entry of the reply to COMMAND or COMMAND INFO. */
export function writeCommandInfo(out: ReplyWriter, command: Command | undefined): void {
  if (command === undefined) {
    out.null()
    return
  }
  out.array(10)
  out.bulkText(command.fullName)
  out.integer(command.arity)
  writeSet(out, command.flagNames)
  out.integer(command.firstKey)
  out.integer(command.lastKey)
  out.integer(command.keyStep)
  writeSet(out, command.aclCategories)
  const tips = command.tips?.split(' ') ?? []
  out.set(tips.length)
  for (const tip of tips) out.bulkText(tip)
  writeKeySpecs(out, command)
  const children = command.children?.all ?? []
  if (children.length === 0) out.set(0)
  else out.array(children.length)
  for (const child of children) writeCommandInfo(out, child)
}

function writeSet(out: ReplyWriter, words: readonly string[]): void {
  out.set(words.length)
  for (const word of words) out.simple(word)
}

function writeKeySpecs(out: ReplyWriter, command: Command): void {
  const specs = command.keyFlags ?? []
  out.set(specs.length)
  for (const [i, flags] of specs.entries()) {
    // The last key spec covers all remaining keys.
    const single = i < specs.length - 1
    const keyCountAt = single ? undefined : command.script === undefined ? command.keyCountAt : firstScriptKey - 1
    const index = keyCountAt ?? command.firstKey + i
    out.map(3)
    out.bulkText('flags')
    writeSet(out, flags.split(' '))
    // Report the key positions as unknown, so that clients use COMMAND GETKEYS.
    if (command.findKeys !== undefined && command.keyCountAt === undefined && (index === 0 || i > 0)) {
      writeUnknownKeys(out)
      continue
    }
    out.bulkText('begin_search')
    out.map(2)
    out.bulkText('type')
    out.bulkText('index')
    out.bulkText('spec')
    out.map(1)
    out.bulkText('index')
    out.integer(index)
    out.bulkText('find_keys')
    out.map(2)
    out.bulkText('type')
    out.bulkText(keyCountAt === undefined ? 'range' : 'keynum')
    out.bulkText('spec')
    out.map(3)
    const lastkey = single ? 0 : command.lastKey < 0 ? command.lastKey : command.lastKey - index
    const spec =
      keyCountAt === undefined
        ? { lastkey, keystep: command.keyStep, limit: 0 }
        : { keynumidx: 0, firstkey: 1, keystep: 1 }
    for (const [name, value] of Object.entries(spec)) {
      out.bulkText(name)
      out.integer(value)
    }
  }
}

function writeUnknownKeys(out: ReplyWriter): void {
  for (const name of ['begin_search', 'find_keys']) {
    out.bulkText(name)
    out.map(2)
    for (const text of ['type', 'unknown', 'spec']) out.bulkText(text)
    out.map(0)
  }
}

export function writeCommandDocs(out: ReplyWriter, command: Command): void {
  const children = command.children?.all ?? []
  out.map(children.length === 0 ? 4 : 5)
  for (const [name, text] of [
    ['summary', command.summary],
    ['since', command.since],
    ['group', command.group],
    ['complexity', command.complexity],
  ] as const) {
    out.bulkText(name)
    out.bulkText(text)
  }
  if (children.length === 0) return
  out.bulkText('subcommands')
  out.map(children.length)
  for (const child of children) {
    out.bulkText(child.fullName)
    writeCommandDocs(out, child)
  }
}
