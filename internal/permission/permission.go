// Package permission explains why the system has denied access to a file. In a container, neither the user of the process
// nor the owner of a mounted directory is obvious.
package permission

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// Explain adds this process's user, the owner of the obstacle and the remedy to err if the system has denied access
// to a path. It returns other errors unchanged.
func Explain(err error) error {
	op, path := deniedOperation(err)
	if path == "" {
		return err
	}
	obstacle, info := findObstacle(op, path)
	if info == nil {
		return err
	}
	self, owner := os.Geteuid(), int(info.Sys().(*syscall.Stat_t).Uid)
	const mounted = "on the host if the path is mounted into a container"
	var remedy string
	switch {
	case owner == self:
		remedy = "change that mode (chmod), or check the rules of SELinux or AppArmor"
	case op == "mkdir":
		remedy = fmt.Sprintf("create %s for user %d (mkdir and chown, %s), or choose another path", path, self, mounted)
	default:
		remedy = fmt.Sprintf("give user %d access (chown -R or chmod, %s), or choose another path", self, mounted)
	}
	return fmt.Errorf("%w; kissvdb runs as %s, and %s belongs to %s with the mode %04o: %s",
		err, describeUser(self), obstacle, describeUser(owner), info.Mode().Perm(), remedy)
}

// deniedOperation returns the operation on a file that err reports as denied. path is empty if there is none.
func deniedOperation(err error) (op, path string) {
	if failed, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(failed, fs.ErrPermission) {
		return failed.Op, failed.Path
	}
	if failed, ok := errors.AsType[*os.LinkError](err); ok && errors.Is(failed, fs.ErrPermission) {
		return failed.Op, failed.New
	}
	return "", ""
}

// findObstacle returns the file or directory whose permissions have prevented an operation on path. If the path is missing
// or hidden, the obstacle is the last directory before it that this process can see. info is nil if there is none.
func findObstacle(op, path string) (obstacle string, info fs.FileInfo) {
	switch op {
	case "remove", "unlinkat", "rename", "link", "symlink":
		path = filepath.Dir(path)
	}
	_, err := filepath.EvalSymlinks(path)
	if unresolved, ok := errors.AsType[*fs.PathError](err); ok {
		path = unresolved.Path // A link may lead into another directory.
	}
	obstacle, err = filepath.Abs(path)
	for err == nil {
		if info, _ = os.Stat(obstacle); info != nil || obstacle == "/" {
			break
		}
		obstacle = filepath.Dir(obstacle)
	}
	return obstacle, info
}

// describeUser returns the id of a user, with the name if the system has any.
func describeUser(id int) string {
	if known, err := user.LookupId(strconv.Itoa(id)); err == nil {
		return fmt.Sprintf("user %d (%s)", id, known.Username)
	}
	return fmt.Sprintf("user %d", id)
}
