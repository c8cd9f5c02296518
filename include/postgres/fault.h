/* fault.h: points at which the tests let a process die, stop, or lose a connection.
 * Only in a build with -DHOOKONCE_FAULTS (make faults): a released program has no such points.
 * Points are numbered as a process reaches them. HOOKONCE_FAULT="12:kill" acts at the twelfth:
 *   kill    SIGKILL
 *   stop    SIGSTOP: the test does something meanwhile, and sends SIGCONT
 *   cut     the current connection is shut down: the database's, or the client's
 *   refuse  a statement fails with SQLSTATE 53100, disk full; elsewhere nothing happens
 * HOOKONCE_FAULT_LOG names a file to which the name of the point is added. With HOOKONCE_FAULT=0
 * the process runs on, and the file gets the name of every point. */
#ifndef HOOKONCE_FAULT_H
#define HOOKONCE_FAULT_H

#ifdef HOOKONCE_FAULTS

struct db;

void fault_point(const char *name, int fd);
/* Marks the point before a statement. Earlier statements are sent to the server first. */
void fault_statement(struct db *db, const char *sql);

#define FAULT(name, fd)          fault_point(name, fd)
#define FAULT_STATEMENT(db, sql) fault_statement(db, sql)

#else

#define FAULT(name, fd)          ((void)0)
#define FAULT_STATEMENT(db, sql) ((void)0)

#endif
#endif
