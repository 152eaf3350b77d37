export { FragmentBuffers, takeFragment } from './fragments.ts'
export { SendWindow } from './send-window.ts'
