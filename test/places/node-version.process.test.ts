import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { caskadePath, nodeFlags } from '@caskade/server/processes'
import { expect, test } from 'vitest'

const inRoot = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
const required = Number(/\d+/.exec(JSON.parse(readFileSync(inRoot('package.json'), 'utf8')).engines.node))
const commands = [
  [caskadePath, 'manual', 'README'],
  [inRoot('apps/loadgen/dist/bin/loadgen.js'), '--help'],
  [inRoot('packages/level/dist/bin/caskade-level.js'), '--help'],
]

function node(preload: string, ...args: string[]) {
  const flags = ['--import', `data:text/javascript,${encodeURIComponent(preload)}`]
  return spawnSync(process.execPath, [...flags, ...args], { cwd: import.meta.dirname, encoding: 'utf8' })
}

const reporting = (versions: object) =>
  `Object.defineProperty(process, 'versions', { value: { ...process.versions, ...${JSON.stringify(versions)} } })`
const old = { node: `${required - 1}.9.0` }
const message =
  `Caskade needs Node ${required} or newer; this is Node ${old.node} (${process.execPath}). ` +
  'Install a current release from https://nodejs.org/\n'

test.each(commands)('on an older Node, %s prints one line', (...command) => {
  expect(node(reporting(old), ...command)).toMatchObject({ status: 1, stdout: '', stderr: message })
})

test.each(['bun', 'deno'])('%s may report an older Node', (runtime) => {
  expect(node(reporting({ ...old, [runtime]: '9.0.0' }), caskadePath, '--version').status).toBe(0)
})

test('on an older Node, the libraries open nothing', () => {
  const program = `import { connect } from '@caskade/client'
    import { openStore } from '@caskade/engine'
    import { open } from 'caskade'
    for (const call of [() => open(':memory:'), () => openStore(''), () => connect('')])
      await call().catch((error) => console.log(error.message))`
  expect(node(reporting(old), '--input-type=module', '-e', program).stdout).toBe(message.repeat(3))
})

// See CONTRIBUTING.md#a-bug-of-v8. The flag makes the optimisation independent of the machine's load.
const loopAtExit = `process.on('exit', () => {
  let hit = false, hits = 0
  const mark = () => { hit = true }
  for (let i = 0; i < 1e6; i++) { hit = false; mark(); if (hit) hits++ }
  console.error(hits)
})`
const hitsAfter = (...args: string[]) => Number(node(loopAtExit, '--no-concurrent-osr', ...args).stderr)

test.each(commands)('%s turns off the optimisation that miscompiles loops', (...command) => {
  expect(hitsAfter(...command)).toBe(1e6)
})

test('so do the flags of a node', () => {
  expect(hitsAfter(...nodeFlags, '-e', '0')).toBe(1e6)
})

test('a command may turn it off while V8 is compiling a loop', () => {
  const program = `import { setFlagsFromString } from 'node:v8'
    import { avoidMiscompiledLoops } from '@caskade/engine/internal/node-version'
    for (let at = 500; at < 6500; at += 30) {
      setFlagsFromString('--maglev-osr --maglev-inlining')
      const loop = 'const twice = (x) => 2 * x; for (let i = 0; i < 40000; i++) if (twice(i) === 2 * ' + at + ') avoid()'
      new Function('avoid', loop)(avoidMiscompiledLoops)
    }`
  expect(node('', '--input-type=module', '-e', program)).toMatchObject({ status: 0, stderr: '' })
})

if (Number.parseInt(process.versions.node, 10) === required)
  test('the required Node still miscompiles loops', () => {
    const advice =
      'require this Node, and delete --no-maglev-osr, avoidMiscompiledLoops, the rule noMiscompiledLoops and these tests'
    expect(hitsAfter('-e', '0'), advice).toBeLessThan(1e6)
  })
