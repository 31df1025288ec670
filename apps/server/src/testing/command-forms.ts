import type { Command } from '../redis/command.js'

/** Argument templates for the commands whose keys are located by a preceding keyword. `K` stands for a key. */
const irregular: Record<string, string> = {
  sort: 'K store K',
  sort_ro: 'K',
  xread: 'streams K K 0 0',
  xreadgroup: 'group g c streams K K 0 0',
}

/**
 * Returns the shortest invocation of a Redis command, and the indexes of its key arguments. A command that takes any
 * number of keys gets at least two. `wordAt` generates both the keys and the other arguments, so the latter may be
 * invalid.
 */
export function shortestForm(command: Command, wordAt: (index: number) => string): { words: string[]; keys: number[] } {
  const { fullName, arity, firstKey, lastKey, keyStep, keyCountAt, script } = command
  const words = fullName.split('|')
  const fill = (length: number) => {
    while (words.length < length) words.push(wordAt(words.length))
  }
  const form = script === undefined ? irregular[fullName] : 'return 2 K K'
  if (form !== undefined) {
    const parts = [fullName, ...form.split(' ')]
    return {
      words: parts.map((part, at) => (part === 'K' ? wordAt(at) : part)),
      keys: parts.flatMap((part, at) => (part === 'K' ? [at] : [])),
    }
  }
  if (keyCountAt !== undefined) {
    fill(Math.abs(arity) + 1)
    words[keyCountAt] = '2'
    return { words, keys: [...(firstKey === 0 ? [] : [firstKey]), keyCountAt + 1, keyCountAt + 2] }
  }
  fill(Math.abs(arity) + (lastKey < 0 ? keyStep : 0))
  const last = lastKey < 0 ? words.length + lastKey : lastKey
  const isKey = (at: number) => firstKey > 0 && at >= firstKey && at <= last && (at - firstKey) % keyStep === 0
  return { words, keys: [...words.keys()].filter(isKey) }
}
