/** The systems around the pipeline. */
export interface Servers {
  /** The URL of the Connect worker. */
  readonly connect: string
  /** The URL of the source database. The copy is another database of its server. */
  readonly postgres: { readonly fromHost: string; readonly fromWorker: string }
  killBroker(): Promise<unknown>
}
