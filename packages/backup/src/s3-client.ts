import { Readable } from 'node:stream'
import { S3Client } from '@aws-sdk/client-s3'
import { defaultProvider } from '@aws-sdk/credential-provider-node'
import { pushChunk } from '@caskade/engine/internal'
import { loadConfig, NODE_REGION_CONFIG_FILE_OPTIONS, NODE_REGION_CONFIG_OPTIONS } from '@smithy/core/config'
import type { S3Options } from './target.js'

const attemptsMax = 8
/** An attempt fails if its connection is silent for so long. */
const socketTimeoutMs = 60_000

interface HttpResponse {
  readonly headers: Record<string, string | undefined>
  body: Readable
}

/** The SDK repeats requests, and corrects its clock. Each new client reads the files with credentials again. */
export function newS3Client({ endpoint, credentials, region: given }: S3Options): S3Client {
  const configuredRegion = loadConfig(
    { ...NODE_REGION_CONFIG_OPTIONS, default: 'us-east-1' },
    NODE_REGION_CONFIG_FILE_OPTIONS,
  )
  const explicitRegion = given || process.env.AWS_REGION || process.env.AWS_DEFAULT_REGION
  let redirectedRegion: string | undefined
  const client = new S3Client({
    region: async () => redirectedRegion || explicitRegion || configuredRegion(),
    followRegionRedirects: true,
    ...(endpoint !== undefined && { endpoint, forcePathStyle: true }),
    credentials: credentials ?? defaultProvider({ ignoreCache: true }),
    // Other stores refuse the SDK's own checksums.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    ...(process.env.AWS_MAX_ATTEMPTS === undefined && { maxAttempts: attemptsMax }),
    requestHandler: { connectionTimeout: 10_000, socketTimeout: socketTimeoutMs },
  })
  client.middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args)
      const response = result.response as HttpResponse
      // The SDK would ask the wrong region first each time.
      redirectedRegion = response.headers['x-amz-bucket-region'] ?? redirectedRegion
      // The SDK repeats a request whose answer breaks off only if that happens within the attempt.
      const chunks: Buffer[] = []
      for await (const chunk of response.body) pushChunk(chunks, chunk)
      response.body = Readable.from(chunks, { objectMode: false })
      return result
    },
    { step: 'deserialize', priority: 'low' },
  )
  return client
}
