// Package calltypes compares the declarations of kissvdb deploy --types with the values that the JavaScript client
// receives, for generated schemas, statements and rows.
package calltypes
