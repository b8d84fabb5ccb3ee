package main

import "testing"

const user = `type User struct{ Base; Hash string 'json:"-"' }; type Base struct{ ID int }; type Member = User`

// With -exact, a line that went unnoticed would send what it was to leave behind.
func TestMistypedDirectives(t *testing.T) {
	const remedy = " is no directive; begin it with exactly //mpreggen:send, //mpreggen:accept, //mpreggen:readonly or //mpreggen:changes"
	var rules []rule
	for _, line := range []string{
		"//mpreggen:sned User.Hash", "// mpreggen:send User.Hash", "//mpreggen: accept User.Hash", "//mpreggen accept User.Hash",
		"//mpreggen:readOnly S", "//MPREGGEN:send User.Hash", "/*mpreggen:accept User.Hash*/", "//mpreggen:accept,User.Hash", "//mpreggen:",
	} {
		rules = append(rules, rule{taking("User", user, line), `shop.go:5:1: "` + line + `"` + remedy})
	}
	for _, subject := range []string{
		"User.Hsah", "user.Hash", "Hash", "User.Hash,", "User.", "Member.Hash", "User.ID", "shop.User.Hash", "lib.User.Salt", "lib", "S", "S.Do",
	} {
		rules = append(rules, rule{taking("User", user, "//mpreggen:accept "+subject), `shop.go:5:1: //mpreggen:accept: found no "` + subject + `"; name types`})
	}
	for _, subject := range []string{"Z", "s", "S.", "S.Undo", "S.Do.w", "S.Do.v.ID", "User", "User.Hash", "lib.Service"} {
		rules = append(rules, rule{taking("User", user, "//mpreggen:readonly "+subject), `found no "` + subject + `"; name interfaces`})
	}
	wantRefusals(t, true, append(rules,
		rule{taking("int", "//mpreggen:changes S X S.Do Y"), `//mpreggen:changes: found no "X Y";`},
		rule{taking("any", "//mpreggen:send any"), `found no "any"`},
		rule{taking("int", "//mpreggen:readonly // S"), "//mpreggen:readonly: on the same line, name interfaces"},
	))
}

func TestCommentsThatAreNoMistakes(t *testing.T) {
	var rules []rule
	for _, line := range []string{
		"//", "// mpreggen: see the guide", "// mpreggen sends this", "// Add //mpreggen:send to send it.", "//\t//mpreggen:send Example.Field",
		"//go:generate go tool mpreggen -prefix send S",
		"//mpreggen:accept User.Hash User.Base.ID lib.User.Hash .Field // of other interfaces",
	} {
		rules = append(rules, rule{taking("int", user, line), "NewForm(nil, nil)"})
	}
	wantOutputs(t, false, rules)
}

func TestDirectivesReachTheForm(t *testing.T) {
	both := func(lines ...string) string { return having("Do(C, User, lib.User) error", append(lines, user)...) }
	wantOutputs(t, false, []rule{
		{both("//mpreggen:send\tUser.Hash lib.User.Hash // why"), `NewForm([]string{"lib.User.Hash", "shop.User.Hash"}, nil)`},
		{both("//mpreggen:send User.Hash", "//mpreggen:accept lib.User.Hash any"), `NewForm([]string{"shop.User.Hash"}, []string{"lib.User.Hash", "any"})`},
		{taking("User", user, "//mpreggen:send User.Hash", "//mpreggen:accept User.Hash"), `NewForm(nil, []string{"shop.User.Hash"})`},
	})
	wantOutputs(t, true, []rule{{both("//mpreggen:accept User.Hash"), `NewForm([]string{"lib.User.Hash"}, []string{"shop.User.Hash"})`}})
}
