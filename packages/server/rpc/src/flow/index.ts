export { FragmentBuffers, takeFragment } from './fragments.ts'
export { minWindowBytes, SendWindow } from './send-window.ts'
