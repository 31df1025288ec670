import { Readable } from 'node:stream'
import { S3Client } from '@aws-sdk/client-s3'
import { defaultProvider } from '@aws-sdk/credential-provider-node'
import { pushChunk } from '@caskade/engine/internal'
import { loadConfig, NODE_REGION_CONFIG_FILE_OPTIONS, NODE_REGION_CONFIG_OPTIONS } from '@smithy/core/config'
import type { S3Options } from './target.js'

const attemptsMax = 8
/** An attempt fails if its connection is idle for this long. */
const socketTimeoutMs = 60_000

interface HttpResponse {
  readonly headers: Record<string, string | undefined>
  body: Readable
}

/**
 * Creates an S3 client. The SDK retries requests and corrects for clock skew. Each new client rereads the credential
 * files.
 */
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
    // Use the SDK's checksums only where required, because other S3-compatible stores reject them.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    ...(process.env.AWS_MAX_ATTEMPTS === undefined && { maxAttempts: attemptsMax }),
    requestHandler: { connectionTimeout: 10_000, socketTimeout: socketTimeoutMs },
  })
  client.middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args)
      const response = result.response as HttpResponse
      // Remember the bucket's region. Otherwise the SDK would send every request to the wrong region first.
      redirectedRegion = response.headers['x-amz-bucket-region'] ?? redirectedRegion
      // Buffer the response body in this middleware, because the SDK retries a truncated response only if the error is
      // thrown before the request returns.
      const chunks: Buffer[] = []
      for await (const chunk of response.body) pushChunk(chunks, chunk)
      response.body = Readable.from(chunks, { objectMode: false })
      return result
    },
    { step: 'deserialize', priority: 'low' },
  )
  return client
}
