import { execFile } from 'node:child_process'
import { caskadePath } from '@caskade/server/processes'
import { expect, vi } from 'vitest'
import { blocksOf, patternOf, stepsOf } from '../support/page-blocks.js'
import { config, pollOptions } from './machines.js'

/** The cluster on which a runbook is followed. Its machines 10.0.0.1, 10.0.0.2 and so on have these numbers. */
export interface RunbookCluster {
  httpPortOf(machine: number): number
  /** Does what the command after `ssh` does. The result is what it prints. */
  remote(machine: number, command: string): unknown
}

export interface Reading {
  /** The heading of the only part to follow. */
  readonly section?: string
  /** Changes commands and their output, for example to name another machine. */
  readonly adapt?: (text: string) => string
}

/** Returns what the command prints. */
export async function type(cluster: RunbookCluster, command: string): Promise<string> {
  const [, number, remote] = /^ssh 10\.0\.0\.(\d) (.*)/.exec(command) ?? []
  if (remote !== undefined) return String((await cluster.remote(Number(number), remote)) ?? '')
  const here = command.replace(/10\.0\.0\.(\d):7380/g, (_, each) => `127.0.0.1:${cluster.httpPortOf(Number(each))}`)
  const env = { CASKADE_HTTP_PORT: `${cluster.httpPortOf(1)}` }
  return new Promise((resolve) => {
    const args = [caskadePath, ...here.split(' ').slice(1)]
    execFile(process.execPath, args, { env }, (_, out, errors) => resolve((errors + out).trimEnd()))
  })
}

/** Types the commands of a runbook. Those that change nothing are repeated until they print what the page shows. */
export async function followRunbook(cluster: RunbookCluster, name: string, reading: Reading = {}): Promise<void> {
  const { section, adapt = (text) => text } = reading
  const steps = blocksOf(`docs/runbooks/${name}.md`, section).flatMap(({ text }) => stepsOf(adapt(text)))
  expect(steps).not.toEqual([])
  for (const { command, output } of steps) {
    const step = async () => {
      const printed = await type(cluster, command)
      expect(printed, `${command}\n${printed}`).toMatch(patternOf(output.replaceAll('1,024', `${config.partitions}`)))
    }
    await (/^caskade (status|upgrade status|node give-up[ \d]+$)/.test(command)
      ? vi.waitFor(step, { ...pollOptions, interval: 1000 })
      : step())
  }
}
