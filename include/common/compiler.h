/* compiler.h: attributes that gcc and clang know, and the length of an array.
 * Owns no data; includes nothing. */
#ifndef HOOKONCE_COMPILER_H
#define HOOKONCE_COMPILER_H

/* Warns when the caller ignores the result. */
#define MUST_CHECK __attribute__((warn_unused_result))
/* Argument f is a printf format, whose arguments begin at a. */
#define PRINTF_LIKE(f, a) __attribute__((format(printf, f, a)))
/* Marks a parameter that only the callback's type requires. */
#define UNUSED __attribute__((unused))

#define ARRAY_LEN(a) (sizeof(a) / sizeof((a)[0]))

#endif
