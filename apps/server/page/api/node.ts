import type { PageLogin } from '../../src/admin/live/update.js'
import type { BucketResponse } from '../../src/routing/buckets/bucket-schema.js'
import { requestJson, requestText } from './request.js'

export const listBuckets = async (): Promise<BucketResponse[]> =>
  (await requestJson<{ buckets: BucketResponse[] }>('GET', 'api/v1/buckets')).buckets

/** Returns the user of the session, or of this `Authorization` header. */
export const readLogin = (authorization?: string): Promise<PageLogin> =>
  requestJson('GET', 'page/user', { authorization })

export const killDemoNode = (node: number): Promise<string> =>
  requestText('DELETE', `page/demo-nodes/${node}`).then(() => `Killed node ${node}.`)
