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

  // npm refuses to publish without a token, although this registry needs none.
  writeFileSync(join(directory, '.npmrc'), `//127.0.0.1:${port}/:_authToken=unused\n`)
  const deadProxy = `http://127.0.0.1:${closedPort}`
  const isolatedEnv = {
    PATH: process.env.PATH,
    HOME: directory,
    npm_config_globalconfig: join(directory, 'no-global-npmrc'),
    npm_config_registry: url,
    // Even a registry that a package.json or .npmrc names is unreachable.
    npm_config_proxy: deadProxy,
    npm_config_https_proxy: deadProxy,
    npm_config_noproxy: '127.0.0.1',
    npm_config_fetch_retries: '0',
    npm_config_update_notifier: 'false',
  }
  return { url, isolatedEnv, stop: () => program.signal('SIGKILL') }
}
