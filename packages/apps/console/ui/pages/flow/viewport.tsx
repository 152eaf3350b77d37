import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { Button } from '../../components/controls.tsx'
import type { Size } from './layout.ts'

/** A point of the content is at `point * scale + (x, y)` in the frame. */
interface Camera {
  readonly x: number
  readonly y: number
  readonly scale: number
}

const margin = 28
const scales = { min: 0.05, readable: 0.5, maxFitted: 1.15, max: 2 }
const zoomStep = 1.25
const panStep = 80

/** Centers the content, or shows its beginning if it would have to be smaller than `minScale`. */
function fitted(frame: Size, { width, height }: Size, minScale: number): Camera {
  const byWidth = Math.min(scales.maxFitted, (frame.width - 2 * margin) / width)
  const whole = Math.min(byWidth, (frame.height - 2 * margin) / height)
  const scale = whole >= minScale ? whole : Math.max(minScale, Math.min(1, byWidth))
  const offset = (outer: number, inner: number) => Math.max(margin, (outer - inner * scale) / 2)
  return { x: offset(frame.width, width), y: offset(frame.height, height), scale }
}

/** Keeps the point `(atX, atY)` of the frame in place. */
function zoomed({ x, y, scale }: Camera, factor: number, atX: number, atY: number): Camera {
  const ratio = Math.min(scales.max, Math.max(scales.min, scale * factor)) / scale
  return { x: atX - (atX - x) * ratio, y: atY - (atY - y) * ratio, scale: scale * ratio }
}

/** Follows the sizes of the frame and the content, until the user moves it. */
function useCamera(content: Size) {
  const ref = useRef<HTMLElement>(null)
  const [frame, setFrame] = useState<Size>({ width: 0, height: 0 })
  const [chosen, choose] = useState<Camera | undefined>(undefined)
  useLayoutEffect(() => {
    const element = ref.current as HTMLElement
    const measure = () => setFrame({ width: element.clientWidth, height: element.clientHeight })
    const observer = new ResizeObserver(measure)
    measure()
    observer.observe(element)
    return () => observer.disconnect()
  }, [])
  const initial = fitted(frame, content, scales.readable)
  const move = (change: (camera: Camera) => Camera) => choose((last) => change(last ?? initial))
  return {
    ref,
    camera: chosen ?? initial,
    fit: () => choose(fitted(frame, content, 0)),
    pan: (dx: number, dy: number) => move((last) => ({ ...last, x: last.x + dx, y: last.y + dy })),
    zoom: (factor: number, atX = frame.width / 2, atY = frame.height / 2) =>
      move((last) => zoomed(last, factor, atX, atY)),
  }
}

/** Pans and zooms its children, with a pointer or the keyboard. */
export function Viewport({ size, children }: { size: Size; children: ComponentChildren }) {
  const { ref, camera, fit, pan, zoom } = useCamera(size)
  const bounds = () => (ref.current as HTMLElement).getBoundingClientRect()
  const keys: Readonly<Record<string, () => void>> = {
    ArrowLeft: () => pan(panStep, 0),
    ArrowRight: () => pan(-panStep, 0),
    ArrowUp: () => pan(0, panStep),
    ArrowDown: () => pan(0, -panStep),
    '+': () => zoom(zoomStep),
    '=': () => zoom(zoomStep),
    '-': () => zoom(1 / zoomStep),
    '0': fit,
  }
  const onKeyDown = (event: KeyboardEvent) => {
    if (!keys[event.key] || event.ctrlKey || event.metaKey || event.altKey) return
    event.preventDefault()
    keys[event.key]?.()
  }
  // A browser reports a pinch as the wheel with Ctrl.
  const onWheel = (event: WheelEvent) => {
    event.preventDefault()
    if (!event.ctrlKey && !event.metaKey) return pan(-event.deltaX, -event.deltaY)
    const factor = Math.min(zoomStep, Math.max(1 / zoomStep, 2 ** (-event.deltaY / 100)))
    zoom(factor, event.clientX - bounds().x, event.clientY - bounds().y)
  }
  const reveal = ({ target }: FocusEvent) => {
    if (!(target instanceof Element) || !target.matches('li :focus-visible')) return
    const [box, frame] = [target.getBoundingClientRect(), bounds()]
    const shift = (before: number, after: number) =>
      before > 0 ? before + margin : after < 0 ? after - margin : 0
    const dx = shift(frame.left - box.left, frame.right - box.right)
    const dy = shift(frame.top - box.top, frame.bottom - box.bottom)
    if (dx !== 0 || dy !== 0) pan(dx, dy)
  }
  const transform = `translate(${camera.x}px, ${camera.y}px) scale(${camera.scale})`
  return (
    <section
      ref={ref}
      class="flow-frame"
      aria-label="Flow graph"
      aria-description="Arrow keys pan, plus and minus zoom, 0 fits, and Tab visits the nodes."
      tabIndex={0}
      onKeyDown={onKeyDown}
      onWheel={onWheel}
      onFocusIn={reveal}
      onPointerDown={({ target, pointerId, button }) => {
        const isOnControl = (target as Element).closest('a, button') !== null
        if (button === 0 && !isOnControl) ref.current?.setPointerCapture(pointerId)
      }}
      onPointerMove={({ pointerId, movementX, movementY }) => {
        if (ref.current?.hasPointerCapture(pointerId)) pan(movementX, movementY)
      }}
    >
      <ZoomButtons zoom={zoom} fit={fit} />
      <div class="flow-content" style={{ transform }}>
        {children}
      </div>
    </section>
  )
}

function ZoomButtons({ zoom, fit }: { zoom: (factor: number) => void; fit: () => void }) {
  return (
    <div class="flow-zoom">
      <Button
        label="Zoom out"
        icon="minus"
        variant="icon-only"
        onClick={() => zoom(1 / zoomStep)}
      />
      <Button label="Zoom in" icon="plus" variant="icon-only" onClick={() => zoom(zoomStep)} />
      <Button label="Fit" icon="fit" variant="icon-only" onClick={fit} />
    </div>
  )
}
