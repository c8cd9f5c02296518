/* version.h: the version of the programs, the package, the archive and the libraries. After
 * changing it, run make version, which copies it into the libraries' sources, and records the
 * release's SQL functions and views. */
#ifndef HOOKONCE_VERSION_H
#define HOOKONCE_VERSION_H

#define HOOKONCE_VERSION "2.1.0"

#endif
