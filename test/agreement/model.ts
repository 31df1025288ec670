import { valueTag } from '@caskade/engine'

/* What operations mean, without any code of the product. Keys are as stored, with the prefix of their database. */

export const collectionTypes = ['hash', 'list', 'set', 'zset', 'stream'] as const
export type CollectionType = (typeof collectionTypes)[number]

export interface ModelRecord {
  readonly tag: number
  /** The value, or the members of a collection. Members are added in ascending order. */
  readonly content: readonly string[]
  /** A full hour. 0: never. */
  readonly expiresAt: number
}

export type Model = ReadonlyMap<string, ModelRecord>

export type Write = { readonly key: string } & (
  | { readonly type: 'put'; readonly value: string; readonly tag: number; readonly expiresAt: number | 'keep' }
  | { readonly type: 'delete' }
  | { readonly type: 'deleteRange'; readonly lt: string }
  | { readonly type: 'expire'; readonly expiresAt: number }
  | { readonly type: 'rename' | 'copy'; readonly to: string }
  /** `remove` names the first members. */
  | { readonly type: 'add' | 'remove'; readonly collection: CollectionType; readonly members: readonly string[] }
  /** This write fails or is taken back, and the others of its operation stay. */
  | { readonly type: 'fail' }
)

export const hourMs = 3_600_000

export function applied(before: Model, write: Write): Model {
  const model = new Map(before)
  const { key } = write
  const old = model.get(key)
  const expiresAt = old?.expiresAt ?? 0
  switch (write.type) {
    case 'put':
      model.set(key, {
        tag: write.tag,
        content: [write.value],
        expiresAt: write.expiresAt === 'keep' ? expiresAt : write.expiresAt,
      })
      break
    case 'delete':
      model.delete(key)
      break
    case 'deleteRange':
      for (const each of before.keys()) if (each >= key && each < write.lt) model.delete(each)
      break
    case 'expire':
      model.set(key, { ...old!, expiresAt: write.expiresAt })
      break
    case 'rename':
    case 'copy':
      model.set(write.to, old!)
      if (write.type === 'rename') model.delete(key)
      break
    case 'add':
      model.set(key, {
        tag: valueTag[write.collection],
        content: [...(old?.content ?? []), ...write.members],
        expiresAt,
      })
      break
    case 'remove': {
      const content = old!.content.slice(write.members.length)
      if (content.length > 0 || write.collection === 'stream') model.set(key, { ...old!, content })
      else model.delete(key)
    }
  }
  return model
}

export const unexpired = <T extends { expiresAt: number }>(records: ReadonlyMap<string, T>): Map<string, T> =>
  new Map([...records].filter(([, { expiresAt }]) => expiresAt === 0 || expiresAt > Date.now()))
