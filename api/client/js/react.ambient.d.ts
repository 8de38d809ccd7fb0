// The hooks that react.js uses, so that it can be checked where React's own types are not installed.
declare module 'react' {
  export function useCallback<T>(callback: T, dependencies: unknown[]): T;
  export function useEffect(effect: () => (() => void) | undefined, dependencies: unknown[]): void;
  export function useMemo<T>(compute: () => T, dependencies: unknown[]): T;
  export function useRef<T>(initial: T): { current: T };
  export function useState<T>(initial: T): [T, (next: T | ((previous: T) => T)) => void];
}
