/** Does some operations, and tells the processor time that they took. */
export type Round = () => Promise<{ cpuUs: number; n: number }>

/** `peer`: the name of the subject that it is compared with. */
export type Subjects = Record<string, [round: Round, peer?: string]>

const rounded = (figure: number): number => Number(figure.toFixed(2))

/** Runs the subjects in turns, and returns a line of results for each. The first turn does not count. */
export async function cpuInTurns(bench: string, subjects: Subjects, rounds: number): Promise<object[]> {
  const totals = Object.fromEntries(Object.keys(subjects).map((name) => [name, { cpuUs: 0, n: 0 }]))
  for (let turn = 0; turn <= rounds; turn++)
    for (const [name, [round]] of Object.entries(subjects)) {
      const { cpuUs, n } = await round()
      if (turn > 0) totals[name] = { cpuUs: totals[name]!.cpuUs + cpuUs, n: totals[name]!.n + n }
    }
  const usOf = (name: string) => totals[name]!.cpuUs / totals[name]!.n
  return Object.entries(subjects).map(([subject, [, bestPeer]]) => {
    const times = bestPeer === undefined || totals[bestPeer] === undefined ? 0 : usOf(subject) / usOf(bestPeer)
    const compared = times > 0 && { bestPeer, cpuTimes: rounded(times), ratio: rounded(1 / times) }
    return { bench, subject, cpuUs: rounded(usOf(subject)), ...compared }
  })
}
