// The parts of oidc-client-ts that signin.js uses, so that it can be checked where that package is not installed.
declare module 'oidc-client-ts' {
  export const ErrorResponse: any, InMemoryWebStorage: any, User: any, UserManager: any, WebStorageStateStore: any;
  export type User = any;
  export interface UserManagerSettings {}
}
