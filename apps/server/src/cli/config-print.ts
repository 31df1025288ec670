import { withoutCredentials } from '@caskade/engine/internal'
import { sizedSettings, sizeFrom } from '../config/memory-sizes.js'
import type { SettingValue } from '../config/setting-type.js'
import type { Setting } from '../config/settings.js'
import { settings } from '../config/settings.js'
import type { Command } from './command-context.js'
import { exitCode } from './exit-code.js'
import { Table } from './output/table.js'

function withoutSecrets({ name, secret }: Setting, value: SettingValue | undefined): SettingValue | undefined {
  if (value === undefined) return undefined
  if (secret === true) return '(hidden)'
  return ['url', 'etcd', 's3-endpoint'].includes(name) ? withoutCredentials(String(value)) : value
}

export const configPrint: Command = async ({ config, out }) => {
  const rows = (settings as readonly Setting[]).map((setting) => {
    const { value, source, from } = config.resolved.get(setting.name as (typeof settings)[number]['name'])!
    const sized = sizedSettings.find((name) => name === setting.name)
    const shown = sized ? sizeFrom(config, sized) : withoutSecrets(setting, value)
    return { name: setting.name, value: shown ?? null, source, from: from ?? null }
  })
  if (config.text('output') === 'json') out.write(`${JSON.stringify(rows, null, 2)}\n`)
  else if (config.text('output') === 'ndjson') for (const row of rows) out.write(`${JSON.stringify(row)}\n`)
  else {
    const table = new Table([{ title: 'SETTING' }, { title: 'VALUE' }, { title: 'FROM' }], Number.POSITIVE_INFINITY)
    const cells = rows.map(({ name, value, source, from }) => [
      name,
      value === null ? '-' : String(value),
      from === null ? source : `${source} ${from}`,
    ])
    table.fit(cells)
    out.write(table.header())
    out.write(table.rows(cells))
  }
  return exitCode.ok
}
