package kubetest_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// secretInterval is the time between two updates of a pod's secrets. A real kubelet takes about a minute.
const secretInterval = 5 * time.Second

// sandbox is the name of the pod's network namespace, of the machine's interface to it, and of its root directory.
func (p *pod) sandbox() string { return fmt.Sprint("pod", p.index) }

func (p *pod) root(elem ...string) string { return work("pods", p.sandbox(), filepath.Join(elem...)) }

// createSandbox sets up the pod's network, files and environment. It returns the container's command line.
func (p *pod) createSandbox(ctx context.Context) ([]string, error) {
	img, err := readImage(p.container.Image)
	if err != nil {
		return nil, err
	}
	_, err = output(ctx, "sh", "-ec", `umask 022
		ip netns add $1
		ip link add name $1 up type veth peer name eth0 netns $1
		ip address add $3/32 dev $1
		ip route add $2/32 dev $1
		ip -n $1 link set lo up
		ip -n $1 link set eth0 up
		ip -n $1 address add $2/32 dev eth0
		ip -n $1 route add default via $3 dev eth0 onlink
		mkdir -p "$4/etc"
		cp -al "$5/." "$4"
		cat /etc/resolv.conf > "$4/etc/resolv.conf"`,
		"sh", p.sandbox(), p.address, machineAddress, p.root(), work("images", p.container.Image, "root"))
	if err != nil {
		return nil, err
	}
	if p.container.Args != nil {
		img.Cmd = p.container.Args
	}
	return slices.Concat(img.Entrypoint, img.Cmd), errors.Join(p.mountVolumes(ctx), p.resolveEnvironment(ctx, img))
}

func (p *pod) removeSandbox(ctx context.Context) error {
	_, err := output(ctx, "sh", "-ec", "ip link delete $1; ip netns delete $1", "sh", p.sandbox())
	return err
}

// command returns a command that runs in the container. Its user can write only to volumes of the kind emptyDir.
func (p *pod) command(ctx context.Context, args []string) *exec.Cmd {
	user := p.Spec.SecurityContext
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{
		"--net=/run/netns/" + p.sandbox(), "--root=" + p.root(), "--wd=" + p.root(),
		fmt.Sprint("--setuid=", user.RunAsUser), fmt.Sprint("--setgid=", user.FSGroup), "--",
	}, args...)...)
	cmd.Env = p.env
	return cmd
}

var reference = regexp.MustCompile(`\$\(\w+\)`)

func (p *pod) resolveEnvironment(ctx context.Context, img image) error {
	values := map[string]string{}
	for _, source := range p.container.EnvFrom {
		configMap := struct{ Data *map[string]string }{&values}
		if err := p.api.do(ctx, http.MethodGet, namespacePath+"/configmaps/"+source.ConfigMapRef.Name, nil, &configMap); err != nil {
			return err
		}
	}
	fields := map[string]string{"metadata.name": p.Metadata.Name, "status.podIP": p.address}
	for _, variable := range p.container.Env {
		value := reference.ReplaceAllStringFunc(variable.Value, func(text string) string {
			if earlier, ok := values[strings.Trim(text, "$()")]; ok {
				return earlier
			}
			return text
		})
		if from := variable.ValueFrom; from != nil {
			if value = fields[from.FieldRef.FieldPath]; value == "" {
				return fmt.Errorf("the source of %s is not supported", variable.Name)
			}
		}
		values[variable.Name] = value
	}
	p.env = img.Env // the last entry of a name wins
	for name, value := range values {
		p.env = append(p.env, name+"="+value)
	}
	return nil
}

// mountVolumes creates or updates the volumes. It leaves that of the service account empty.
func (p *pod) mountVolumes(ctx context.Context) error {
	for _, mount := range p.container.VolumeMounts {
		dir := p.root(mount.MountPath)
		err := os.MkdirAll(dir, 0o755)
		switch volume := p.volume(mount.Name); {
		case err != nil:
		case volume.EmptyDir != nil:
			err = os.Chmod(dir, 0o777)
		case volume.Secret != nil:
			err = p.mountSecret(ctx, volume, dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *pod) updateSecrets(ctx context.Context) (err error) {
	for err == nil && pause(ctx, secretInterval) {
		err = p.mountVolumes(ctx)
	}
	return err
}

// mountSecret uses the layout of a kubelet: each file is a link through ..data, which is replaced to update them all at once.
func (p *pod) mountSecret(ctx context.Context, volume volumeSpec, dir string) error {
	files, err := p.api.secret(ctx, volume.Secret.SecretName)
	if err != nil {
		return err
	}
	version := fmt.Sprintf("..%x", sha256.Sum256(fmt.Append(nil, files)))
	previous, _ := os.Readlink(filepath.Join(dir, "..data")) // there is none at first
	if previous == version {
		return nil
	}
	err = os.Mkdir(filepath.Join(dir, version), 0o755)
	for name, data := range files {
		file := filepath.Join(dir, version, name)
		err = errors.Join(err, os.WriteFile(file, data, fs.FileMode(volume.Secret.DefaultMode)|0o440),
			os.Chown(file, 0, p.Spec.SecurityContext.FSGroup))
		if previous == "" {
			err = errors.Join(err, os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)))
		}
	}
	next := filepath.Join(dir, "..data_tmp")
	err = errors.Join(err, os.Symlink(version, next), os.Rename(next, filepath.Join(dir, "..data")))
	if previous != "" {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, previous)))
	}
	return err
}
