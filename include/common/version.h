/* version.h: the version of the programs, the package and the archive. */
#ifndef HOOKONCE_VERSION_H
#define HOOKONCE_VERSION_H

#define HOOKONCE_VERSION "1.5.0"

#endif
