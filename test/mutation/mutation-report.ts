import type { Mutant } from './mutant-list.js'

/** `timeout` means that the mutant made the tests hang, and `uncovered` that no test runs its code. */
export type Outcome = 'killed' | 'timeout' | 'survived' | 'uncovered'

type Result = Pick<Mutant, 'file' | 'line' | 'original' | 'replacement'> & { readonly outcome: Outcome }

export interface Summary extends Record<Outcome, number> {
  /** The mutants that were tried, by file and line. */
  readonly results: readonly Result[]
}

/**
 * Counts the outcomes of a sample whose run may have ended early. Uncovered mutants are known from the start, so they
 * count only as far as the run has come. Otherwise they would be overrepresented.
 */
export function summarize(sample: readonly Mutant[], outcomes: ReadonlyMap<string, Outcome>): Summary {
  const lastRun = sample.findLastIndex(({ id }) => (outcomes.get(id) ?? 'uncovered') !== 'uncovered')
  const nextToRun = sample.findIndex(({ id }, i) => i > lastRun && !outcomes.has(id))
  const results = sample
    .slice(0, nextToRun === -1 ? undefined : nextToRun)
    .filter(({ id }) => outcomes.has(id))
    .map(({ id, file, line, original, replacement }) => ({
      file,
      line,
      original,
      replacement,
      outcome: outcomes.get(id)!,
    }))
    .sort((a, b) => a.file.localeCompare(b.file, 'en') || a.line - b.line)
  const counts = { killed: 0, timeout: 0, survived: 0, uncovered: 0 }
  for (const { outcome } of results) counts[outcome]++
  return { ...counts, results }
}

const codeCharsMax = 150

function oneLine(code: string): string {
  const line = code.replace(/\s+/g, ' ')
  return line.length > codeCharsMax ? `${line.slice(0, codeCharsMax)}…` : line
}

/** Lists the survivors, and ends with the totals. `total` is the number of mutants from which the sample was drawn. */
export function reportText(
  { killed, timeout, survived, uncovered, results }: Summary,
  total: number,
  seed: number,
): string {
  if (total === 0) return 'There is nothing to mutate: these source lines have no mutants.\n'
  const survivors = results
    .filter(({ outcome }) => outcome === 'survived' || outcome === 'uncovered')
    .map(({ file, line, original, replacement, outcome }) => {
      const verdict = outcome === 'survived' ? 'survived' : 'no test runs it'
      return `${file}:${line}: ${verdict}\n  - ${oneLine(original)}\n  + ${oneLine(replacement)}\n`
    })
  const tried =
    results.length < total
      ? `A random sample of ${results.length} of ${total} mutants (--seed ${seed})`
      : `All ${total} mutants`
  const percent = results.length === 0 ? 0 : Math.floor((100 * (killed + timeout)) / results.length)
  const totals = `${killed + timeout} killed (${percent} %, ${timeout} by timeout), ${survived} survived, ${uncovered} not covered`
  return `${survivors.join('')}${tried}: ${totals}.\n`
}
