export type { S3Options } from './s3-requests.ts'
export { S3Store } from './s3-store.ts'
