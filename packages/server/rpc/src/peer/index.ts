export { type Codec, loadFrameCodecs } from '../frame-codec.ts'
export { maxReceivedBytes } from '../limits.ts'
