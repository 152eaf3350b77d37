/** The key of a client's `BatchApi` (batch-api.ts): `client[batchApi]`. */
export const batchApi: unique symbol = Symbol('batchApi')
