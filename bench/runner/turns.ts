export const rounded = (figure: number, digits = 2): number => Number(figure.toFixed(digits))
export const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0)
export const mean = (numbers: readonly number[]): number => sum(numbers) / numbers.length

/** Of an even number, the one with the higher figure. */
export const medianBy = <T>(items: readonly T[], figure: (item: T) => number): T =>
  items.toSorted((a, b) => figure(a) - figure(b))[items.length >> 1]!

export const median = (numbers: readonly number[]): number => medianBy(numbers, Number)

/** The median of the ratios within each turn. Two rounds of a turn have met the same machine; two medians may not have. */
export const medianRatio = <T>(
  ours: readonly T[],
  others: readonly T[],
  figure: (round: T) => number = Number,
): number => median(ours.map((round, i) => figure(round) / figure(others[i]!)))

/**
 * Measures one subject after the other in each turn, because the speed of a machine changes. Returns the rounds of each.
 * `warmUps` turns come first, and do not count. With `alternates`, every other turn has the reverse order.
 */
export async function inTurns<Subject, Round>(
  subjects: readonly Subject[],
  { rounds, warmUps = 0, alternates = false }: { rounds: number; warmUps?: number; alternates?: boolean },
  measure: (subject: Subject) => Round | Promise<Round>,
): Promise<Round[][]> {
  const found = subjects.map((): Round[] => [])
  const order = [...subjects.keys()]
  for (let turn = 0; turn < warmUps + rounds; turn++) {
    for (const i of order) found[i]!.push(await measure(subjects[i]!))
    if (alternates) order.reverse()
  }
  return found.map((all) => all.slice(warmUps))
}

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
