import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { freePorts } from '@caskade/loadgen/testing'
import { Program } from '@caskade/server/processes'

export interface LoopbackRegistry {
  readonly url: string
  /** The complete environment for a process that can reach no other registry, and has no credentials for one. */
  readonly isolatedEnv: NodeJS.ProcessEnv
  stop(): Promise<unknown>
}

/** Starts Verdaccio with its files in `directory`. It has no uplink, so it forwards no request. */
export async function startRegistry(directory: string): Promise<LoopbackRegistry> {
  const [port, closedPort] = await freePorts(2)
  const url = `http://127.0.0.1:${port}/`
  const open = { access: '$all', publish: '$all' }
  const config = {
    storage: join(directory, 'storage'),
    listen: `127.0.0.1:${port}`,
    uplinks: {},
    packages: { caskade: open, '@caskade/*': open },
    web: { enable: false },
    log: { type: 'stdout', format: 'pretty', level: 'warn' },
  }
  // JSON is valid YAML.
  const configPath = join(directory, 'verdaccio.yaml')
  writeFileSync(configPath, JSON.stringify(config))
  const command = join(createRequire(import.meta.url).resolve('verdaccio/package.json'), '../bin/verdaccio')
  const program = new Program([process.execPath, command, '--config', configPath])
  const answers = (): Promise<boolean> =>
    fetch(`${url}-/ping`).then(
      ({ ok }) => ok,
      () => false,
    )
  await program.until(answers, { everyMs: 200 })

  // Publishing needs a token, although this registry ignores it.
  writeFileSync(join(directory, '.npmrc'), `registry=${url}\n//127.0.0.1:${port}/:_authToken=unused\n`)
  const deadProxy = `http://127.0.0.1:${closedPort}`
  const settings = Object.entries({
    registry: url,
    // Even a registry that a package.json or .npmrc names is unreachable.
    proxy: deadProxy,
    https_proxy: deadProxy,
    noproxy: '127.0.0.1',
    fetch_retries: '0',
    update_notifier: 'false',
  })
  const isolatedEnv = {
    PATH: process.env.PATH,
    HOME: directory,
    npm_config_globalconfig: join(directory, 'no-global-npmrc'),
    // Each tool reads only the variables with its own prefix.
    ...Object.fromEntries(
      ['npm', 'pnpm'].flatMap((tool) => settings.map(([name, value]) => [`${tool}_config_${name}`, value])),
    ),
  }
  return { url, isolatedEnv, stop: () => program.signal('SIGKILL') }
}
