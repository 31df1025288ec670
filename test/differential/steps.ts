import type { SeededRandom } from '@caskade/engine/testing'

export type Words = readonly (string | Buffer)[]
/** One command, or those from MULTI to EXEC. */
export type Step = readonly Words[]

export const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, i) => make(i))

/** Some names share a hash tag. */
export const randomName = (random: SeededRandom): string =>
  `${random.pick(['', '', '', 'app:', '{one}', '{two}:'])}${random.below(2 ** 30).toString(36)}`

export const inMulti = (commands: Step): Step => [['MULTI'], ...commands, ['EXEC']]

/** Each command in ARGV follows the number of its words. */
const scriptWith = (call: string) => `local at, replies = 1, {}
while at <= #ARGV do
  replies[#replies + 1] = ${call}
  at = at + ARGV[at] + 1
end
return replies`
const words = 'unpack(ARGV, at + 1, at + ARGV[at])'
export const scripts = {
  call: scriptWith(`redis.call(${words})`),
  'redis.pcall': scriptWith(`redis.pcall(${words})`),
  pcall: scriptWith(`{pcall(redis.call, ${words})}`),
}

export const inScript = (commands: Step, declared: Words = [], source: string = scripts.call): Step => [
  ['EVAL', source, `${declared.length}`, ...declared, ...commands.flatMap((each) => [`${each.length}`, ...each])],
]

/** The commands one by one, in a MULTI, or in a script that declares all, some or none of the `keys` that it uses. */
export function inAnyForm(random: SeededRandom, commands: Step, keys: readonly string[]): Step[] {
  if (random.chance(0.4)) return commands.map((command) => [command])
  if (random.chance(0.5)) return [inMulti(commands)]
  const share = random.pick([0, 0.5, 1])
  const declared = keys.filter((key) => commands.some((each) => each.includes(key)) && random.chance(share))
  const script = inScript(commands, declared, random.pick(Object.values(scripts)))
  return [random.chance(0.2) ? inMulti(script) : script]
}

/** A line for a failure. */
export function stepText(step: Step): string {
  const wordText = (word: string | Buffer) => {
    const [script] = Object.entries(scripts).find(([, source]) => source === word) ?? []
    if (script !== undefined) return `<each with ${script}>`
    return JSON.stringify(`${word.slice(0, 60)}`).slice(1, -1) + (word.length > 60 ? `…(${word.length})` : '')
  }
  const commandText = (each: Words) => each.slice(0, 40).map(wordText).join(' ') + (each.length > 40 ? ' …' : '')
  return step.slice(0, 12).map(commandText).join('; ').slice(0, 800)
}
