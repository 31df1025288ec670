export const rounded = (figure: number, digits = 2): number => Number(figure.toFixed(digits))
export const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0)
export const mean = (numbers: readonly number[]): number => sum(numbers) / numbers.length

/** Of an even number, the one with the higher figure. */
export const medianBy = <T>(items: readonly T[], figure: (item: T) => number): T =>
  items.toSorted((a, b) => figure(a) - figure(b))[items.length >> 1]!

export const median = (numbers: readonly number[]): number => medianBy(numbers, Number)

/** The ratios within each turn. */
export const ratiosOf = <T>(
  ours: readonly T[],
  others: readonly T[],
  figure: (round: T) => number = Number,
): number[] => ours.map((round, i) => figure(round) / figure(others[i]!))

/** The range of the middle half of the numbers, in percent of their median. */
export function spreadPercent(numbers: readonly number[]): number {
  const sorted = numbers.toSorted((a, b) => a - b)
  const quarter = (sorted.length - 1) >> 2
  return Math.round((100 * (sorted.at(-1 - quarter)! - sorted[quarter]!)) / median(sorted))
}

/** A ratio with a wider spread gets twice the rounds. */
const spreadPercentMax = 20

/** The median of the ratios within each turn. Two rounds of a turn have met the same machine; two medians may not have. */
export const medianRatio = <T>(
  ours: readonly T[],
  others: readonly T[],
  figure: (round: T) => number = Number,
): number => median(ratiosOf(ours, others, figure))

interface Turns<Round> {
  rounds: number
  /** Turns that come first, and do not count. */
  warmUps?: number
  /** Every other turn has the reverse order. */
  alternates?: boolean
  /** The spread of each ratio that the rounds give. If one is too wide, as many rounds follow again. */
  spreadsOf?: (found: Round[][]) => number[]
}

/** Measures one subject after the other in each turn, because the speed of a machine changes. Returns the rounds of each. */
export async function inTurns<Subject, Round>(
  subjects: readonly Subject[],
  { rounds, warmUps = 0, alternates = false, spreadsOf }: Turns<Round>,
  measure: (subject: Subject) => Round | Promise<Round>,
): Promise<Round[][]> {
  const found = subjects.map((): Round[] => [])
  const order = [...subjects.keys()]
  async function take(turns: number): Promise<void> {
    for (let turn = 0; turn < turns; turn++) {
      for (const i of order) found[i]!.push(await measure(subjects[i]!))
      if (alternates) order.reverse()
    }
  }
  await take(warmUps)
  for (const all of found) all.length = 0
  await take(rounds)
  if (spreadsOf?.(found).some((spread) => spread > spreadPercentMax)) await take(rounds)
  return found
}

/** For `spreadsOf`: each subject is compared with the first. */
export const spreadsToFirst =
  <Round>(figure: (round: Round) => number) =>
  (found: Round[][]): number[] =>
    found.map((own) => spreadPercent(ratiosOf(own, found[0]!, figure)))

/** Does some operations, and tells the processor time that they took. */
export type CpuRound = () => Promise<{ cpuUs: number; n: number }>

/** A row for each subject, from all its rounds after one to warm up. `peer`: the subject that it is compared with. */
export async function cpuInTurns(
  bench: string,
  rounds: number,
  subjects: Record<string, [round: CpuRound, peer?: string]>,
): Promise<object[]> {
  const found = await inTurns(Object.values(subjects), { rounds, warmUps: 1 }, ([round]) => round())
  const us = found.map((all) => sum(all.map(({ cpuUs }) => cpuUs)) / sum(all.map(({ n }) => n)))
  return Object.entries(subjects).map(([subject, [, bestPeer = '']], i) => {
    const peerUs = us[Object.keys(subjects).indexOf(bestPeer)]
    const compared = peerUs && { bestPeer, cpuTimes: rounded(us[i]! / peerUs), ratio: rounded(peerUs / us[i]!) }
    return { bench, subject, cpuUs: rounded(us[i]!), ...compared }
  })
}
