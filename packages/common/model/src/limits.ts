/**
 * The largest record batch, whatever `max.message.bytes` allows. A batch is replicated in one
 * message, so the inter-broker message limit derives from this.
 */
export const maxBatchBytes = 128 << 20
