import { resolve } from 'node:path'
import { expect, test } from 'vitest'
import { openTarget } from './target.js'

test.each([
  's3:backups/a',
  's3:/backups/a',
  's3:///backups',
  's3//backups',
  's3:\\\\backups',
  's3:10.0.0.1/backups',
  'S3://backups',
  ' s3://backups',
  '"s3://backups"',
  's3:http://127.0.0.1:9000/backups',
  '/srv/app/s3:/backups',
  'minio:backups',
  'root@nas:/backups',
  'gs://backups',
  'arn:aws:s3:::backups',
  'localhost:9000/backups',
  '127.0.0.1:9000/backups',
  '',
])('%j is not taken for a directory', async (location) => {
  await expect(openTarget(location)).rejects.toThrow('the target must be s3://BUCKET/PATH or a directory')
})

test.each(['backups', 's3/backups', './minio:backups', 'before-14:02', '2027-01-31T14:02:07', 'C:\\backups'])(
  '%j is a directory',
  async (location) => {
    expect((await openTarget(location)).place).toBe(resolve(location))
  },
)

test('BUCKET/PATH with an endpoint is refused', async () => {
  await expect(openTarget('backups/a', { endpoint: 'http://127.0.0.1:9' })).rejects.toThrow('write s3://BUCKET/PATH')
})
