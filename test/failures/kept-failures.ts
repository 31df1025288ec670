// Runs before each test file. If a test or hook fails, one directory gets the seed, the errors, the logs and the files.
import { randomBytes } from 'node:crypto'
import { appendFileSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeEach, type RunnerTask } from 'vitest'
import { testSeed } from '../support/test-seed.js'
import { recentLogs } from './recent-logs.js'
import { dropDirectories, keepDirectories, releaseDirectories } from './removed-directories.js'

const directory = join(tmpdir(), `caskade-failure-${randomBytes(4).toString('hex')}`)
const seed = `CASKADE_TEST_SEED=${testSeed}`
let running = 0

const failuresIn = (task: RunnerTask): RunnerTask[] => [
  ...(task.result?.errors?.length ? [task] : []),
  ...(task.type === 'suite' ? task.tasks.flatMap(failuresIn) : []),
]

function keep(paths: readonly string[]): void {
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  for (const [name, { title, text }] of recentLogs) writeFileSync(join(directory, name), `${title}\n\n${text}`)
  for (const path of paths) {
    const kept = join(directory, basename(path).replace(/^kept-/, ''))
    try {
      renameSync(path, kept)
    } catch {
      // It is on another file system.
      symlinkSync(path, kept, 'junction')
    }
  }
}

beforeEach(({ task, onTestFinished }) => {
  // These are of the hooks of an earlier suite.
  if (running++ === 0 && failuresIn(task.file).length > 0) keep(keepDirectories())
  // It is the first such hook, so it runs after those of the test.
  onTestFinished(() => {
    running--
    if (task.result?.state === 'fail' && task.fails !== true) {
      keep(keepDirectories())
      Object.assign(task.meta, { keptIn: directory })
    } else if (running === 0) dropDirectories()
  })
})

// biome-ignore lint/correctness/noEmptyPattern: vitest reads the names of fixtures from this pattern
afterAll(({}, file) => {
  const failures = failuresIn(file)
  const unremoved = releaseDirectories()
  if (failures.length === 0) dropDirectories()
  else {
    keep([...keepDirectories(), ...unremoved])
    const errors = failures.flatMap(({ fullName, result }) =>
      result!.errors!.map(({ stack, message, diff = '' }) => `${fullName}\n${stack ?? message}\n${diff}`),
    )
    const rounds = `CASKADE_TEST_SHORT=${process.env.CASKADE_TEST_SHORT ?? ''}`
    appendFileSync(join(directory, 'failure.txt'), [`${seed} ${rounds}`, ...errors].join('\n\n'))
    console.error(`${file.name} has failed with ${seed}. Its files and logs are kept in ${directory}`)
  }
  recentLogs.clear()
})
