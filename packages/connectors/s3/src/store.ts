/** The store, for other connectors that keep their files in S3. */
export { RequestSigner } from './request-signer.ts'
export type { CredentialsProvider } from './s3-client.ts'
export { s3Keys } from './s3-keys.ts'
export { S3Store } from './s3-store.ts'
