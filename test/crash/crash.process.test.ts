import { newEncryptionKey } from '@caskade/engine'
import { ciCases, rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { testSeed } from '../support/test-seed.js'
import { crashRun } from './crash-run.js'
import { engineTarget } from './engine-target.js'
import { historyTarget } from './history-target.js'
import { serverTarget } from './server-target.js'

// A short `npm run crash`.
const targets = [
  ['engine', engineTarget('lsm'), rounds(4, 2)],
  ['engine, bitcask', engineTarget('bitcask'), rounds(4, 2)],
  ['engine, encrypted', engineTarget('lsm', { keys: [newEncryptionKey()] }), rounds(4, 2)],
  ['server', serverTarget, rounds(3, 2)],
  ['server with history', historyTarget(), rounds(4, 2)],
] as const

test.each(ciCases(targets, 0, 1, 2, -1))(
  'kill -9 of the %s under load loses no acknowledged write',
  async (_name, target, rounds) => {
    // On a busy machine, all kills of a run may come before the first write.
    let acknowledged = 0
    for (let run = 0; run < 3 && acknowledged === 0; run++) {
      using directory = new TemporaryDirectory()
      const seed = testSeed + run
      const report = await crashRun({ target, directory: directory.path, rounds, seed, writeMsMax: 1000, keys: 500 })
      expect(report, `seed ${seed} ${report.messages.join('\n')}`).toMatchObject({
        rounds,
        violations: 0,
        messages: [],
      })
      acknowledged = report.acknowledged
    }
    expect(acknowledged).toBeGreaterThan(0)
  },
)
