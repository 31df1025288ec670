// A reporter for vitest: writes how long each test file took, the slowest first. The times of vitest's JSON report leave out
// the hooks before and after the tests of a file.
import { readFileSync, writeFileSync } from 'node:fs'
import { relative } from 'node:path'

export const timesPath = '.tools/test-times.txt'

/** @returns {Map<string, number>} The seconds of each compiled file in the last run. */
export function readTimes() {
  const lines = readFileSync(timesPath, 'utf8').matchAll(/(\S+) s {2}(.+)/g)
  return new Map(Array.from(lines, ([, seconds, path]) => [path, Number(seconds)]))
}

export default class {
  onTestRunEnd(files) {
    const lines = files
      .map((file) => ({ path: relative('', file.moduleId), seconds: file.diagnostic().duration / 1000 }))
      .sort((a, b) => b.seconds - a.seconds)
      .map(({ path, seconds }) => `${seconds.toFixed(1).padStart(7)} s  ${path}\n`)
    writeFileSync(timesPath, lines.join(''))
  }
}
