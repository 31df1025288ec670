// The process that `runStryker` starts in the copy of the checkout. Stryker reads its options from stryker.conf.json.
import { Stryker } from '@stryker-mutator/core'

const endProcessGroup = (): void => void process.kill(-process.pid, 'SIGKILL')

// Without this, the tests would go on after a `kill -9` of the command.
process.on('disconnect', endProcessGroup)
try {
  await new Stryker({}).runMutationTest()
  process.send!('complete', endProcessGroup)
} catch (error) {
  process.stderr.write(`${error}\n`, endProcessGroup)
}
