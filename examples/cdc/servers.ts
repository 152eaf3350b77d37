/** The systems around the pipeline. */

/** The URL of each system. */
export type Addresses = Readonly<Record<'postgres' | 'opensearch' | 's3', string>>

export interface Servers {
  /** The URL of the Connect worker. */
  readonly connect: string
  readonly fromHost: Addresses
  readonly fromWorker: Addresses
  readonly s3Credentials: { readonly accessKeyId: string; readonly secretAccessKey: string }
  killBroker(): Promise<unknown>
}
